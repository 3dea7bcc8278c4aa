// SPDX-License-Identifier: Apache-2.0
// Resources names what a call locks. shared() and one_of() say how.
#pragma once

#include <concepts>
#include <cstddef>
#include <initializer_list>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "redlock/endpoint.hpp"
#include "redlock/fwd.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// A resource, and whether a lock only reads it. Use a range of these if the modes are known only at run
/// time.
struct ResourceAccess {
    std::string name;
    bool is_shared = false;  ///< other readers may hold it at the same time
};

/// Names a resource that the lock only reads. Other readers may hold it at the same time, but no writer. See
/// docs/guide/readers.md.
[[nodiscard]] inline ResourceAccess shared(std::string_view name) { return {std::string{name}, true}; }

namespace detail {

template <class T>
concept RangeOfAccess =
    std::same_as<std::remove_cvref_t<decltype(*std::begin(std::declval<const T&>()))>, ResourceAccess>;

/// A null pointer becomes the empty name, which every call refuses.
template <class String>
[[nodiscard]] std::string_view name_text(const String& name) {
    if constexpr (CString<String>) {
        const char* const pointer = name;
        return pointer == nullptr ? "" : pointer;
    } else {
        return std::string_view{name};
    }
}

}  // namespace detail

/// Names what to lock: one resource, or up to 1,024 that are acquired together, all or none. A name has 1 to
/// 65,536 bytes, and all names of a lock total at most 1 MiB. Converts from a string or shared(), or from a
/// brace list or any range of them. If the nodes are clusters, each name needs their hash tag. A null
/// pointer counts as an empty name, so the call fails with errc::invalid_argument.
class Resources {
    /// An element of a brace list. A std::string would mistake {"a", "b"} for a pair of iterators.
    struct Name {
        template <detail::StringLike String>
        Name(const String& name) : text{detail::name_text(name)} {}  // NOLINT(google-explicit-constructor)
        template <std::same_as<ResourceAccess> Access>
        Name(const Access& access) : text{access.name}, is_shared{access.is_shared} {}  // NOLINT

        std::string_view text;
        bool is_shared = false;
    };

   public:
    /// One resource.
    template <detail::StringLike String>
    Resources(const String& name) : names_{std::string{detail::name_text(name)}} {}  // NOLINT
    template <std::same_as<ResourceAccess> Access>
    Resources(const Access& access) {  // NOLINT(google-explicit-constructor)
        add(access.name, access.is_shared);
    }

    /// Several resources, such as {"a", "b"} or {shared("a"), "b"}.
    Resources(std::initializer_list<Name> names) {
        for (const Name& name : names) add(name.text, name.is_shared);
    }

    /// Several resources, from any range of strings or of ResourceAccess.
    template <detail::RangeOf<std::string_view> Range>
    Resources(const Range& names) {  // NOLINT(google-explicit-constructor)
        for (const auto& name : names) names_.emplace_back(detail::name_text(name));
    }
    template <detail::RangeOfAccess Range>
    Resources(const Range& accesses) {  // NOLINT(google-explicit-constructor)
        for (const ResourceAccess& access : accesses) add(access.name, access.is_shared);
    }

    /// Returns the names, in order.
    [[nodiscard]] const std::vector<std::string>& names() const noexcept { return names_; }

    /// Returns true if the lock only reads the resource at this index of names().
    [[nodiscard]] bool is_shared(std::size_t index) const noexcept {
        return index < modes_.size() && modes_[index] == '1';
    }

    /// Returns the number of permits, if this came from one_of().
    [[nodiscard]] std::optional<std::size_t> permits() const noexcept { return permits_; }

   private:
    friend class Shards;
    friend Resources one_of(std::string_view name, std::size_t permits);

    void add(std::string_view name, bool is_shared) {
        if (is_shared) modes_.append(names_.size() - modes_.size(), '0').push_back('1');
        names_.emplace_back(name);
    }

    std::vector<std::string> names_;
    std::string modes_;  ///< ends with the last shared resource
    std::optional<std::size_t> permits_;
};

/// Names any one of 1 to 1,024 permits, so that at most that many clients hold `name` at once. The permits
/// are the ordinary resources `name/0`, `name/1` and so on; Lock::permit() says which one you got. See
/// docs/guide/permits.md.
[[nodiscard]] inline Resources one_of(std::string_view name, std::size_t permits) {
    Resources pool = name;
    pool.permits_ = permits;
    return pool;
}

}}  // namespace redlock
