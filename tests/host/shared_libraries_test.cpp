// SPDX-License-Identifier: Apache-2.0
// Tests the library inside shared libraries: unloading, and error codes that cross their boundary.
#include <dlfcn.h>
#include <gtest/gtest.h>

#include <atomic>
#include <cstdlib>
#include <system_error>

#include "host/plugin.hpp"
#include "integration/fixture.hpp"

namespace redlock::test {

void throw_from_hidden_library();

namespace {

class Plugin : public testing::Test {
   protected:
    void SetUp() override { ASSERT_NE(handle_, nullptr) << ::dlerror(); }

    void call(const char* function) {
        reinterpret_cast<void (*)(const PluginHost&)>(::dlsym(handle_, function))(host_);
    }

    [[nodiscard]] static bool is_loaded() {
        void* const handle = ::dlopen(REDLOCK_TEST_PLUGIN, RTLD_LAZY | RTLD_NOLOAD);
        return handle != nullptr && ::dlclose(handle) == 0;
    }

    void expect_late_unloading(const char* function) {
        call(function);
        ::dlclose(handle_);
        ASSERT_TRUE(is_loaded());
        is_closed_ = true;
        EXPECT_TRUE(eventually(patience, [] { return !is_loaded(); }));
        EXPECT_TRUE(has_blocked_);
    }

    Cluster cluster_{1};
    std::atomic<bool> has_blocked_{false};
    std::atomic<bool> is_closed_{false};
    const PluginHost host_{
        cluster_[0].uri(),
        [this] {
            has_blocked_ = true;
            EXPECT_TRUE(eventually(patience, [this] { return is_closed_.load(); }))
                << "a destructor waits for this thread";
        },
        [this] { EXPECT_TRUE(eventually(patience, [this] { return has_blocked_.load(); })); }};
    void* const handle_ = ::dlopen(REDLOCK_TEST_PLUGIN, RTLD_NOW);
};

TEST_F(Plugin, R71_stays_loaded_during_a_lookup) { expect_late_unloading("plugin_lookup"); }
TEST_F(Plugin, R71_stays_loaded_during_a_call_of_credentials) { expect_late_unloading("plugin_credentials"); }
TEST_F(Plugin, R71_stays_loaded_during_an_event) { expect_late_unloading("plugin_observer"); }
TEST_F(Plugin, R71_stays_loaded_during_a_callback_on_lost) { expect_late_unloading("plugin_lost"); }
TEST_F(Plugin, R71_stays_loaded_while_our_thread_is_the_last_owner) { expect_late_unloading("plugin_owner"); }
TEST_F(Plugin, R71_stays_loaded_while_our_thread_destroys_the_redlock) {
    expect_late_unloading("plugin_destructor");
}
TEST_F(Plugin, R71_stays_loaded_while_a_thread_destroys_its_variables) {
    expect_late_unloading("plugin_thread_exit");
}

TEST_F(Plugin, is_unloaded_at_once_if_no_thread_is_left) {
    call("plugin_quick");
    ::dlclose(handle_);
    EXPECT_FALSE(is_loaded());
}

// A preloaded library ends like one that the program is linked with.
TEST(LinkedLibrary, is_not_initialized_again_if_a_redlock_ends_during_the_exit) {
    EXPECT_EQ(std::system("ENDS_AT_EXIT=1 LD_PRELOAD='" REDLOCK_TEST_PLUGIN "' /bin/true"), 7 << 8);
}

template <class Function>
[[nodiscard]] std::error_code code_thrown_by(const Function& function) try {
    function();
    return {};
} catch (const Error& error) {
    return error.code();
}

TEST_F(Plugin, has_error_codes_that_equal_an_errc) {
    const std::error_code code = code_thrown_by([this] { call("plugin_throw"); });
    EXPECT_EQ(code, errc::contended);
    EXPECT_EQ(errc::contended, code);
    EXPECT_NE(code, errc::lost);
    EXPECT_NE(std::error_code(code.value(), std::generic_category()), errc::contended);
    ::dlclose(handle_);
}

TEST(HiddenLibrary, shares_the_category_of_error_codes) {
    EXPECT_EQ(code_thrown_by(throw_from_hidden_library), make_error_code(errc::contended));
}

}  // namespace
}  // namespace redlock::test
