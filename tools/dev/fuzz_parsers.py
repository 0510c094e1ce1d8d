"""Reads tests/fuzz/parsers.txt, which lists the parsers and the targets that fuzz them."""
import dataclasses
import pathlib
import re

TREE = pathlib.Path(__file__).resolve().parents[2]
STRING = r'"(?:[^"\\\n]|\\.)*"'
COMMENT_OR_LITERAL = re.compile(rf"//.*|(?<!\w)'(?:[^'\\]|\\\w+|\\.)'|R\"\(.*?\)\"|{STRING}")


@dataclasses.dataclass
class Parser:
    stem: str  # the header's path without ".h"
    targets: set[str] = dataclasses.field(default_factory=set)
    functions: set[str] = dataclasses.field(default_factory=set)

    def files(self) -> list[pathlib.Path]:
        """The header, and the sources next to it that define its classes or listed functions."""
        header = TREE / f"{self.stem}.h"
        classes = re.findall(r"^class (\w+)[^;]*{$", header.read_text("utf-8"), re.M)
        names = "|".join([*self.functions, *(rf"{name}::\w+" for name in classes)])
        defines = re.compile(rf"^[^\s/][^=(\n]* ({names})\(", re.M).search
        return [header] + [path for path in sorted(header.parent.glob("*.cc"))
                           if path.stem == header.stem or
                           not path.with_suffix(".h").exists() and defines(path.read_text("utf-8"))]


def parsers() -> list[Parser]:
    found: dict[str, Parser] = {}
    listing = (TREE / "tests/fuzz/parsers.txt").read_text("utf-8")
    for stem, target, functions in re.findall(r"^(\w\S+)\.h +(\w+) +(.*)", listing, re.M):
        parser = found.setdefault(stem, Parser(stem))
        parser.targets.add("fuzz_" + target)
        parser.functions.update(functions.split())
    return list(found.values())


def dictionary_of(target: str) -> str:
    """A libFuzzer dictionary with the one-word string literals of the target's parsers."""
    literals = {literal for parser in parsers() if target in parser.targets
                for path in parser.files()
                for literal in COMMENT_OR_LITERAL.findall(path.read_text("utf-8"))
                if re.fullmatch(r'"[-+$\w./:=]{2,40}(?<!\.h)"', literal, re.A)}
    # libFuzzer rejects an empty file.
    return "\n".join([f"# {target}", *sorted(literals), ""])
