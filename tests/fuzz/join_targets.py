"""Prints one C++ unit with several fuzz targets, for replay.cc: join_targets.py NAME,... FILE...

The targets share their headers, which take most of the compile time. So these come first. Then each
target gets a namespace, unless it opens one of the project's, and a function name of its own.
"""
import pathlib
import re
import sys

targets = dict(zip(sys.argv[1].split(","), sys.argv[2:], strict=True))
texts = {name: pathlib.Path(path).read_text("utf-8") for name, path in targets.items()}
print('#include "tests/fuzz/replay.h"')
for text in texts.values():
    print(*re.findall(r"^#include .*", text, re.M), sep="\n")
lookups = []
for name, path in targets.items():
    space = "" if re.search(r"^namespace ringroad", texts[name], re.M) else f"target_{name}"
    # clang_tidy.py finds a unit's sources by this form of #include.
    source = f"#include<{path}>"
    print(f"#define LLVMFuzzerTestOneInput replay_{name}",
          f"namespace {space} {{\n{source}\n}}" if space else source,
          "#undef LLVMFuzzerTestOneInput", sep="\n")
    lookups.append(f'  if (name == "{name}") return {space}::replay_{name};')
print("FuzzTarget find_fuzz_target(std::string_view name) {", *lookups, "  return nullptr;\n}",
      sep="\n")
