#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests api.py. Each test changes a small header or its page, and expects exactly the problems that follow."""

import unittest

import api

HEADER = """
#include "redlock/other.hpp"
namespace redlock { inline namespace REDLOCK_ABI {
template <class Transport, class Clock = Default<int>>
class [[nodiscard]] BasicLock : public detail::Base {
    void hidden();
   public:
    explicit BasicLock(int a = {}) : a_{a}, b_(a) { check(); }
    Result<void> unlock() noexcept;
    // MEMBER
   private:
    struct Hidden { void call(); };
};
struct Mutex { void unlock() {} };
using Lock = BasicLock<int>;
inline Lock take() { return make(); }
// FREE
}}
"""
LINK = "[lock.hpp](../../include/redlock/lock.hpp)"
PAGE = f"""
## Lock
{LINK}
| `Lock(a = {{}})`, `unlock()` | Compare `novel()`. |
## Mutex
{LINK}
| `unlock()` | Unlocks. |
## Functions
| `take()` | Locks. |
"""


def problems(member="", free="", page=PAGE):
    return api.problems_of({"lock.hpp": HEADER.replace("// MEMBER", member).replace("// FREE", free)}, page)


class Headers(unittest.TestCase):
    def test_a_new_member(self):
        for code, name in (("void novel();", "novel"),
                           ("[[nodiscard]] static std::function<void(int)> novel(A a = {}) { f(); }", "novel"),
                           ("template <class T = void> requires(sizeof(T) > 0) auto novel() -> T;", "novel"),
                           ("template <class T> requires A<T> && (B<T>) decltype(auto) novel();", "novel"),
                           ("template <int n = (1 > 0)> void novel();", "novel"),
                           ("virtual void novel() const = 0;", "novel"),
                           ("private: int a; public: using Base::novel;", "novel"),
                           ("friend int novel(BasicLock a) { return 0; }", "novel"),
                           ("explicit operator bool() const;", "operator bool"),
                           ("T* operator->();", "operator->"),
                           ("T& operator[](int i);", "operator[]"),
                           ("void operator()(int i);", "operator()")):
            with self.subTest(code):
                self.assertEqual(problems(member=code), [f"Lock::{name} of lock.hpp has no row"])

    def test_a_new_name_in_a_namespace(self):
        for code, name in (("inline int novel(int a) { return f(a); }", "novel"),
                           ("namespace testing { void take(); }", "testing::take"),
                           ("Out& operator<<(Out& out, const Lock& lock);", "operator<<"),
                           ("struct Novel final { int a = f(); };", "Novel"),
                           ('class __attribute__((visibility("default"))) Novel {};', "Novel"),
                           ("enum class Novel : int { a, b };", "Novel"),
                           ("using Novel = std::function<void(int)>;", "Novel"),
                           ("template <class T> concept Novel = requires(T t) { t.f(); };", "Novel"),
                           ("inline constexpr int novel{1'000};", "novel"),
                           ('constexpr View novel = R"(" } //)";', "novel")):
            with self.subTest(code):
                self.assertEqual(problems(free=code), [f"{name} of lock.hpp has no row"])

    def test_a_nested_class_and_its_calls(self):
        self.assertEqual(problems(member="struct Part { Part(int a); void call(); };"),
                         [f"Lock::Part{name} of lock.hpp has no row" for name in ("", "::Part", "::call")])

    def test_the_base_of_result(self):
        code = "namespace detail { struct ResultBase { ResultBase(int a); void novel(); }; }"
        self.assertEqual(problems(free=code),
                         [f"Result{name} of lock.hpp has no row" for name in ("", "::Result", "::novel")])

    def test_a_new_header(self):
        self.assertEqual(api.problems_of({"lock.hpp": HEADER, "tls/lock.hpp": ""}, PAGE), ["tls/lock.hpp has no link"])

    def test_each_branch_of_a_condition(self):
        code = "#if A\ninline namespace a { void f();\n#else\ninline namespace b { void g();\n#endif\n}\nvoid h();"
        self.assertEqual(problems(free=code), [f"{name} of lock.hpp has no row" for name in "fgh"])

    def test_what_needs_no_row_and_hides_nothing(self):
        members = ("// void a(); it's {", "/* private:\n void a(); */", "char a = '{'; View b = \"}//\";",
                   "std::function<void(int)> a{};", "using duration = A::b;", "friend class A;", "~BasicLock();",
                   "BasicLock& operator=(BasicLock&&);", "void a() = delete;", "void a() override {}",
                   "friend bool operator==(A, A) = default;", "struct promise_type { void a(); };")
        others = ("namespace detail::a { void b(); }", "class A;", "static_assert(a());", "template class A<int>;",
                  "BasicLock(int) -> BasicLock<int>;", "#define A \\\n void a();", "namespace a = ::b;")
        for code in members:
            with self.subTest(code):
                self.assertEqual(problems(member=code + "\nvoid last();"), ["Lock::last of lock.hpp has no row"])
        for code in others:
            with self.subTest(code):
                self.assertEqual(problems(free=code + "\nvoid last();"), ["last of lock.hpp has no row"])

    def test_only_the_internal_headers_are_left_out(self):
        headers = api.read_headers()
        self.assertLessEqual({"lock.hpp", "hiredis/fenced.hpp"}, headers.keys())
        self.assertNotIn("detail/api/lock.hpp", headers)


class Page(unittest.TestCase):
    def test_a_row_counts_only_for_its_class(self):
        self.assertEqual(problems(page=PAGE.replace("| `unlock()` | Unlocks. |", "")),
                         ["Mutex::unlock of lock.hpp has no row"])

    def test_a_row_for_nothing(self):
        self.assertEqual(problems(page=PAGE + "| `gone(a)`, `Lock::hidden()`, `unlock()` |"),
                         [f"no public header declares {name} for users" for name in ("Lock::hidden", "gone", "unlock")])

    def test_a_row_for_what_no_user_calls(self):
        code = "int make_error_code();"
        self.assertEqual(problems(free=code), [])
        self.assertEqual(problems(free=code, page=PAGE + "| `make_error_code()` |"),
                         ["no public header declares make_error_code for users"])

    def test_a_section_without_its_header(self):
        self.assertEqual(problems(page=PAGE.replace(LINK, "", 1)), ["the section Lock has no link to lock.hpp"])


if __name__ == "__main__":
    unittest.main()
