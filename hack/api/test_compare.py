"""Runs the API check on real rustdoc output: it must report each kind of breaking change, and each new hidden item, and nothing else."""

import json
import subprocess
import unittest
from pathlib import Path

from compare import breaking_changes, internals_report, new_internals, problems
from signatures import Json
from surface import Surface

# The released source, the current source, and the expected report; `~` is the module of the case.
CASES = [
    ("pub fn f() {}", "", ["removed ~f()"]),
    ("pub fn f(_: u8) {}", "pub fn f(_: u16) {}", ["changed ~f(): no longer fn(u8)"]),
    ("pub fn f<T>(_: T) {}", "pub fn f<T: Send>(_: T) {}", ["changed ~f(): no longer fn<T>(T)"]),
    ("pub const fn f() {}", "pub fn f() {}", ["changed ~f(): no longer const"]),
    ("pub const C: [u8; 1] = [0];", "pub const C: [u8; 2] = [0, 0];", ["changed ~C: no longer constant [u8; 1]"]),
    ("pub struct S {}", "pub struct S { pub a: u8 }", ["added ~S::a"]),
    ("pub struct S {}", "pub struct S { a: u8 }", ["changed ~S: no longer exhaustive", "changed ~S: no longer struct (plain)"]),
    ("pub struct S(pub u8);", "pub struct S(pub i8);", ["changed ~S::0: no longer field u8"]),
    ("#[derive(Clone)] pub struct S;", "pub struct S;", ["changed ~S: no longer impl Clone"]),
    ("pub struct S(u8);", "pub struct S(*const u8);", ["changed ~S: no longer impl Send", "changed ~S: no longer impl Sync"]),
    ("pub struct S; impl S { pub fn f() {} }", "pub struct S; impl S { fn f() {} }", ["removed ~S::f()"]),
    ("pub enum E { A {} }", "pub enum E { A { a: u8 }, B }", ["added ~E::A::a", "added ~E::B"]),
    ("pub enum E { A }", "#[non_exhaustive] pub enum E { A }", ["changed ~E: no longer exhaustive"]),
    ("pub trait T {}", "pub trait T { fn f(&self); fn g(&self) {} }", ["added ~T::f()"]),
    ("pub trait T { fn f(&self) {} }", "pub trait T { fn f(&self); }", ["changed ~T::f(): no longer has a body"]),
    ("pub mod m { pub fn f() {} }", "#[doc(hidden)] pub mod m {}", ["hidden ~m", "removed ~m::f()"]),
    ("#[non_exhaustive] pub enum E { A }", "#[non_exhaustive] pub enum E { A, B }", []),
    ("pub struct S { a: u8 }", "#[derive(Clone)] pub struct S { b: u8, pub c: u8 }", []),
    ("pub struct Old; pub fn f(a: Old) {}", "mod m { pub struct New; } pub use m::{New, New as Old}; pub fn f(b: New) {}", []),
]

# The same for new public items that the documentation does not show.
NEW_ITEM_CASES = [
    ("", "#[doc(hidden)] pub fn f() {}", ["~f()"]),
    ("#[doc(hidden)] pub mod m {}", "#[doc(hidden)] pub mod m { pub fn f() {} pub(crate) fn g() {} }", ["~m::f()"]),
    ("", "pub mod m { #![doc(hidden)] pub mod n { pub struct S { pub a: u8 } } }", ["~m", "~m::n", "~m::n::S"]),
    ("#[doc(hidden)] pub mod m { pub struct S; }", "#[doc(hidden)] pub mod m { pub struct S; impl S { pub fn f() {} } }", ["~m::S::f()"]),
    ("pub struct S;", "pub struct S; impl S { #[doc(hidden)] pub fn f() {} } #[doc(hidden)] impl S { pub fn g() {} }", ["~S::f()", "~S::g()"]),
    ("", "pub enum E { A { a: u8, #[doc(hidden)] b: u8 }, #[doc(hidden)] B { a: u8 } }", ["~E::A::b", "~E::B"]),
    ("pub struct S;", "pub struct S; #[doc(hidden)] pub use S as Alias;", ["~Alias"]),
    ("", "mod m { pub fn f() {} } #[doc(hidden)] pub use m::*;", ["~f()"]),
    ("", "mod m { #[doc(hidden)] pub fn f() {} } pub use m::f;", ["~f()"]),
    ("", "mod m { pub struct Unnamed; } pub fn f(_: m::Unnamed) {}", ["(unexported) Unnamed"]),
    ("", "pub mod m { pub struct S { pub a: u8 } impl S { pub fn f() {} } }", []),
    ("#[doc(hidden)] pub mod m { pub struct S(pub u8); }", "mod a { pub struct S(pub u8); } #[doc(hidden)] pub mod m { pub use super::a::S; }", []),
    ("#[doc(hidden)] pub mod m { pub struct S; }", "#[doc(hidden)] pub mod m { pub struct S; } pub use m::S; impl S { pub fn f() {} }", []),
]


def document(modules: list[str]) -> Json:
    source = "\n".join(f"pub mod case{index} {{ {module} }}" for index, module in enumerate(modules))
    options = "- --edition 2024 --crate-type lib -Z unstable-options --output-format json --document-hidden-items --out-dir -"
    return json.loads(subprocess.check_output([Path(__file__).with_name("rustdoc.sh"), *options.split()], input=source.encode()))


class CompareTest(unittest.TestCase):
    def test_reports_exactly_the_breaking_changes(self) -> None:
        released = Surface(document([case[0] for case in CASES])).api
        current = Surface(document([case[1] for case in CASES]), released).api
        expected = {line.replace("~", f"case{index}::") for index, case in enumerate(CASES) for line in case[2]}
        self.assertEqual(set(breaking_changes(released, current)), expected)

    def test_reports_exactly_the_new_undocumented_items(self) -> None:
        released = Surface(document([case[0] for case in NEW_ITEM_CASES])).api
        expected = {line.replace("~", f"case{index}::") for index, case in enumerate(NEW_ITEM_CASES) for line in case[2]}
        self.assertEqual(new_internals(document([case[1] for case in NEW_ITEM_CASES]), released), expected)

    def test_list_for_tests_must_match_the_new_undocumented_items(self) -> None:
        internals = {"m::f()", "m::S"}
        lines_to_add = internals_report(internals, "# A reason.\n")[2:]
        self.assertEqual(lines_to_add, ["m::S", "m::f()"])
        self.assertEqual(internals_report(internals, "\n".join(lines_to_add)), [])
        self.assertEqual(internals_report({"m::S"}, "\n".join(lines_to_add))[1:], ["m::f()"])

    def test_only_crd_additions_and_hidden_items_can_be_excepted(self) -> None:
        changes = {"added api::S::a", "hidden page", "added client::S::a", "removed api::T"}
        self.assertEqual(problems("76ee653", changes, "\n".join(changes)), ["added client::S::a", "removed api::T"])
        self.assertEqual(problems("76ee653", changes, "# none"), sorted(changes))
        self.assertEqual(problems("76ee653", set(), "hidden page"), ["unused exception: hidden page"])

    def test_later_releases_accept_no_added_field_or_variant(self) -> None:
        before = "pub mod api { pub struct S {} pub enum E { A } }"
        released = Surface(document([before])).api
        current = Surface(document([before.replace("{}", "{ pub a: u8 }").replace("A", "A, B")]), released).api
        changes = {line.replace("case0::", "") for line in breaking_changes(released, current)}
        added = ["added api::E::B", "added api::S::a"]
        self.assertEqual(problems("76ee653", changes, "\n".join(added)), [])
        for release in ["5c6c9cb", "any later one"]:
            self.assertEqual(problems(release, changes, ""), added)
            self.assertEqual(problems(release, changes, "\n".join(added)), added + [f"this release accepts no exception: {line}" for line in added])
            self.assertEqual(problems(release, set(), ""), [])
