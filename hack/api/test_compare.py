"""Runs the API check on real rustdoc output: it must report each kind of breaking change, and no compatible one."""

import json
import subprocess
import unittest
from pathlib import Path

from compare import breaking_changes, problems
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
