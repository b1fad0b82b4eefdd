"""Shows on small workspaces that each check can fail, and that it accepts what is allowed."""

import tempfile
import unittest
from pathlib import Path

from .check import problems
from .crates import Crate, read_workspace
from .diagram import diagram_problems, draw

MODEL, RECONCILE, WORLD = "engine/model", "engine/reconcile", "sim/world"
ADAPTER, SUPPORT = "backends/adapters/dns", "backends/testing/support"
CRATES: dict[str, list[str]] = {
    MODEL: [], RECONCILE: [MODEL], WORLD: [RECONCILE], ADAPTER: [MODEL], SUPPORT: [], "cli": [ADAPTER, WORLD, MODEL],
}


class Structure(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.write("Cargo.toml", f"[workspace]\nmembers = {list(CRATES)}")
        for crate, dependencies in CRATES.items():
            self.depend(crate, *dependencies)
        self.page = "\n".join(["```mermaid", *draw(read_workspace(self.root)), "```\n"])
        self.write("ARCHITECTURE.md", self.page)
        self.assertEqual(self.found(), "")

    def write(self, path: str, text: str) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def depend(self, crate: str, *others: str, kind: str = "dependencies") -> None:
        lines = "".join(f"quorate-{Path(other).name}.workspace = true\n" for other in others)
        self.write(f"{crate}/Cargo.toml", f'[package]\nname = "quorate-{Path(crate).name}"\n[{kind}]\n{lines}')

    def found(self, *only: str) -> str:
        return "\n".join(problems(self.root, [self.root / directory for directory in only]))

    def found_in(self, crate: str, files: dict[str, str]) -> str:
        for name, code in files.items():
            self.write(f"{crate}/src/{name}.rs", code)
        return self.found(crate)

    def with_code_in_b(self, code: str) -> str:
        """Checks a crate in which a.rs imports b.rs."""
        return self.found_in(WORLD, {"lib": "mod a; mod b; pub use a::A as Alias; pub use a::*;",
                                     "a": "use crate::b::B; pub struct A; pub fn f() {}", "b": f"{code}\npub struct B;"})

    def test_every_form_of_reference_closes_a_cycle(self) -> None:
        for code in ["use crate::a::A;", "use super::{a::{self, A as C}};", "use crate::Alias;", "use crate::A;",
                     "use super::*; fn g(_: A) {}", "use crate::a; type C = a::A;", "fn g() { crate::a::A::new() }",
                     "mod inner { use super::super::a::A; }", "#[cfg(test)] mod tests {} use crate::A;",
                     "struct C { #[cfg(test)] t: u8, a: crate::A }", "const Q: char = '\"'; use crate::A; // \""]:
            with self.subTest(code):
                self.assertIn("2 files\n    a.rs -> b.rs: B\n    b.rs -> a.rs: A", self.with_code_in_b(code))

    def test_comments_strings_tests_and_namesakes_close_no_cycle(self) -> None:
        for code in ["/// [`crate::A`]", 'const S: &str = r#"" crate::A ""#;', "#[cfg(test)] use crate::A;",
                     "#[cfg(all(test, unix))] mod tests { fn t() {} use crate::A; }",
                     "use super::*; fn g(f: B) { f.f() }", "use super::*; use other::A; type C = A;"]:
            with self.subTest(code):
                self.assertEqual(self.with_code_in_b(code), "")

    def test_a_module_and_its_descendants_may_import_each_other(self) -> None:
        files = {"lib": "mod a;", "a": "mod b; use b::B; struct A;", "a/b": "use super::A; pub struct B;"}
        self.assertEqual(self.found_in(MODEL, files), "")

    def test_only_the_engine_refuses_a_cycle_of_top_level_modules(self) -> None:
        files = {"lib": "mod a; mod b;", "a": "mod c; pub struct A;", "a/c": "use crate::b::B;",
                 "b": "use crate::a::A; pub struct B;"}
        self.assertIn("2 top-level modules", self.found_in(MODEL, files))
        self.assertEqual(self.found_in(WORLD, files), "")

    def test_re_exports_of_our_crates_are_refused(self) -> None:
        for code in ["pub use quorate_model::A;", "pub(crate) use quorate_model::{a::*};",
                     "pub use quorate_model as model;", "use quorate_model::a; pub use a::A;"]:
            with self.subTest(code):
                self.assertIn("lib.rs re-exports", self.found_in(WORLD, {"lib": code}))
        self.assertEqual(self.found_in(WORLD, {"lib": "use quorate_model::A; pub use serde::B;"}), "")

    def test_crates_depend_downward_and_without_a_cycle(self) -> None:
        self.depend(MODEL, WORLD, kind="dev-dependencies")
        self.assertIn("higher layer", self.found(MODEL))
        self.assertIn("dependency cycle", self.found(MODEL))

    def test_an_adapter_builds_neither_reconciliation_nor_the_simulator(self) -> None:
        self.depend(ADAPTER, RECONCILE)
        self.assertIn(f"builds {RECONCILE}", self.found(ADAPTER))
        self.depend(ADAPTER, SUPPORT, kind="dev-dependencies")
        self.depend(SUPPORT, WORLD)
        self.assertIn(f"builds {RECONCILE}, {WORLD}", self.found(ADAPTER))
        self.depend(SUPPORT, WORLD, kind="dev-dependencies")
        self.assertEqual(self.found(ADAPTER), "")

    def test_the_diagram_follows_the_manifests(self) -> None:
        self.assertIn("  cli --> dns & world\n", self.page)
        self.depend("cli", ADAPTER, WORLD, SUPPORT)
        self.assertIn("+   cli --> dns & support & world", self.found())

    def test_there_is_exactly_one_diagram(self) -> None:
        for count in (0, 2):
            self.write("ARCHITECTURE.md", self.page * count)
            self.assertIn(f"found {count}", self.found())

    def test_a_long_diagram_is_refused(self) -> None:
        chain = ["cli", *(f"{WORLD}{number}" for number in range(40))]
        workspace = {name: Crate(name, set(chain[at + 1:at + 2]), set()) for at, name in enumerate(chain)}
        self.assertIn("the limit is 40", next(diagram_problems(workspace, self.page)))

    def test_a_directory_without_crates_is_refused(self) -> None:
        self.assertIn("contains no crate", self.found("misspelled"))
