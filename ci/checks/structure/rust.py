"""Reads the modules of a crate without a compiler: what each defines, imports and mentions.

Code under `#[cfg(test)]` is left out. Macros are not expanded, and method calls are not seen.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

RustPath = tuple[str, ...]

COMMENT_OR_LITERAL = re.compile(r'''//[^\n]*|/\*.*?\*/|r(?<![ad-z_]r)(\#*)".*?"\1|"(?:[^"\\]|\\.)*"|'(?:\\.[^']*|[^'\\])\'''', re.S)
TEST_ONLY = re.compile(r"#\[cfg\((?:all\()?test\b[^\]]*\]\s*(?:#\[[^\]]*\]\s*)*(?:pub(?:\([^)]*\))? )?")
ITEM = re.compile(r"(?:async|const|enum|fn|impl|mod|static|struct|trait|type|use)\b")
PUNCTUATION = re.compile(r"[][(){};,]")
MODULE = re.compile(r"\bmod (\w+) ?([;{])")
USE = re.compile(r"\b(pub(?:\([^)]*\))? )?use ([^;]+);")
DEFINITION = re.compile(r"[{}]|(?<![\w'])(?:(?:const )?fn|struct|enum|trait|type|const|static|macro_rules!) (\w+)")
# A path, a type or constant, or a call. Other single words may be variables.
MENTION = re.compile(r"(?<![\w:])(?<![^.]\.)(?:\w+(?:::\w+)+|[A-Z]\w*|\w+(?=[(!]|::<))")


@dataclass(frozen=True)
class Import:
    """One leaf of a `use` declaration. The name of a glob import is `*`."""
    name: str
    path: RustPath
    public: bool


@dataclass(eq=False)
class Module:
    """A module, which has a file of its own or shares that of its parent."""
    file: Path
    parent: "Module | None"
    children: dict[str, "Module"] = field(default_factory=dict)
    definitions: set[str] = field(default_factory=set)
    imports: list[Import] = field(default_factory=list)
    mentions: set[RustPath] = field(default_factory=set)

    def lineage(self) -> list["Module"]:
        """Returns the modules from the root of the crate down to this one."""
        return [*(self.parent.lineage() if self.parent else []), self]

    def walk(self) -> Iterator["Module"]:
        """Yields this module and all its descendants."""
        yield self
        for child in self.children.values():
            yield from child.walk()


def end_of_item(code: str, start: int) -> int:
    """Returns where the item, field or statement that begins at `start` ends."""
    terminators = ";}" if ITEM.match(code, start) else ";},"
    depth = 0
    for mark in PUNCTUATION.finditer(code, start):
        depth += (mark[0] in "([{") - (mark[0] in ")]}")
        if depth < 0:
            return mark.start()
        if depth == 0 and mark[0] in terminators:
            return mark.end()
    return len(code)


def product_code(file: Path) -> str:
    """Returns the text of a file without comments, literals and test code."""
    code = COMMENT_OR_LITERAL.sub(" ", file.read_text())
    while test := TEST_ONLY.search(code):
        code = code[:test.start()] + code[end_of_item(code, test.end()):]
    return code


def use_leaves(tree: str, public: bool) -> Iterator[Import]:
    """Flattens a tree such as `a::{self, b as c, d::*}`."""
    prefixes: list[RustPath] = [()]
    for text, mark in re.findall(r"([^{},]*)([{},])", tree + ","):
        written, _, alias = text.strip().partition(" as ")
        path = prefixes[-1] + tuple(re.findall(r"\w+|\*", written))
        if mark == "{":
            prefixes.append(path)
        elif written:
            path = path[:-1] if path[-1] == "self" else path
            yield Import(alias or path[-1], path[:-1] if path[-1] == "*" else path, public)
        if mark == "}":
            prefixes.pop()


def parse(module: Module, code: str, directory: Path) -> Module:
    """Fills in a module from its code. The files of its children are in `directory`."""
    while declared := MODULE.search(code):
        name, end = declared[1], end_of_item(code, declared.start())
        if declared[2] == "{":
            module.children[name] = parse(Module(module.file, module), code[declared.end():end - 1], directory / name)
        else:
            for file in filter(Path.exists, [directory / f"{name}.rs", directory / name / "mod.rs"]):
                module.children[name] = parse(Module(file, module), product_code(file), directory / name)
        code = code[:declared.start()] + ";" + code[end:]
    module.imports = [leaf for public, tree in USE.findall(code) for leaf in use_leaves(tree, bool(public))]
    code = USE.sub("", code)
    depth = 0
    for found in DEFINITION.finditer(code):
        depth += (found[0] == "{") - (found[0] == "}")
        if found[1] and depth == 0:
            module.definitions.add(found[1])
    module.mentions = {tuple(path.split("::")) for path in set(MENTION.findall(DEFINITION.sub(" ", code)))}
    return module


def read_crate(directory: Path) -> list[Module]:
    """Returns the root modules of a crate's library and binaries."""
    patterns = ["lib.rs", "main.rs", "bin/*.rs", "bin/*/main.rs"]
    return [parse(Module(file, None), product_code(file), file.parent)
            for pattern in patterns for file in sorted((directory / "src").glob(pattern))]
