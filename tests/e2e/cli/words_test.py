#!/usr/bin/env python3
"""Words stay words: what is typed arrives as it is, and what others wrote is shown as text."""

import os
import re
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
# pylint: disable-next=wrong-import-position,import-error
from cli_scene import Cli, fake_control, harness  # noqa: E402

BYTES = bytes(range(256)) + b"\n\n"
HOSTILE = "a\x1b]0;b\x07\x1b[2Jc\x7f\u009b1m\nd"


def commands(cli):
    """All commands that people type, as the program lists them."""
    text = cli.run("help", "all").text()
    listed = text.partition("\ncommands")[2].partition("\noptions")[0]
    found = re.findall(r"^  ([a-z]\S*(?: [a-z]\S*)?)(?:  |$)", listed, re.MULTILINE)
    assert len(found) > 50 and ["cluster", "status"] in [path.split() for path in found], found
    return [path.split() for path in found]


class Registry:
    """The answers of a registry that keeps what is put into it."""

    def __init__(self):
        self.values = {}

    def put(self, _connection, params):
        self.values[bytes.fromhex(params["key"]["hex"])] = bytes.fromhex(params["value"]["hex"])
        return {"schema_version": 1, "revision": 3, "version": 1}

    def swap(self, connection, params):
        assert params["if_absent"], params
        return self.put(connection, params)

    def get(self, _connection, params):
        value = self.values[bytes.fromhex(params["key"]["hex"])]
        answer = fake_control.filled(fake_control.METHODS["registry.get"]["result"], "")
        return dict(answer, value_hex=value.hex())


def registry_cli(scene):
    registry = Registry()
    return registry, Cli(scene, registry_put=registry.put, registry_get=registry.get,
                         registry_cas=registry.swap)


def test_keys_and_values_are_the_words_that_were_typed(scene):
    registry, cli = registry_cli(scene)
    names = {word for path in commands(cli) for word in path}
    for word in [*sorted(names), "", "a word", "caf\u00e9", "[1,2]", "-5", "x" * 50_000]:
        cli.run("registry", "put", word[:1_000], word)
        assert registry.values[word[:1_000].encode()] == word.encode(), word[:40]
    for word in ("--", "--help", "-x", "--node=3"):
        cli.run("registry", "put", "--", word, word)
        assert registry.values[word.encode()] == word.encode(), word
    assert "-- before an argument" in cli.run("registry", "put", "k", "-x", code=2).text()


def test_a_file_is_kept_and_fetched_byte_for_byte(scene):
    registry, cli = registry_cli(scene)
    with open(scene.path("file"), "wb") as file:
        file.write(BYTES)
    shell = (f'cd {scene.directory} && set -e; ringroad() {{ "{cli.program}" "$@"; }}\n'
             "ringroad registry put file - < file\n"
             "ringroad registry get file --raw > fetched; cmp file fetched\n"
             "ringroad registry get file > line; (cat file; echo) | cmp - line\n"
             "printf %s - | ringroad registry put dash -\n"
             "printf behind | ringroad registry put -- -k -\n"
             "ringroad registry cas swapped - --if-absent < file\n")  # fmt: skip
    done = scene.run("/bin/bash", "-c", shell)
    assert done.code == 0, done.tail()
    assert registry.values == {b"file": BYTES, b"dash": b"-", b"-k": b"behind",
                               b"swapped": BYTES}, registry.values
    assert "value_hex" in cli.run("registry", "get", "file", "--raw", "-j", code=2).text()


def test_a_long_word_is_not_repeated_when_it_is_refused(scene):
    cli = Cli(scene)
    word = "x" * 50_000
    for path in [["--" + word], ["node", "show", "--timeout"], *commands(cli)]:
        process = scene.run(cli.program, *path, word)
        assert process.code > 0 and process.err, process.tail()[:900]
        assert len(process.text()) < 1_500, process.tail()[:900]


def answers(text):
    """Of all methods, with this text wherever any text may stand."""
    return {name: fake_control.filled(method["result"], text)
            for name, method in fake_control.METHODS.items() if "result" in method}  # fmt: skip


def test_no_answer_commands_the_terminal(scene):
    cli = Cli(scene)
    cli.fake.answers = answers(HOSTILE)
    cli.fake.answers["node.undrain"] = fake_control.refuse("failed", HOSTILE)
    faults = []
    for words in ("cluster status", "cluster members", "cluster partitions", "node show",
                  "node undrain 1", "port show", "port show 0", "link show", "link show 1",
                  "app show", "config show", "config rollback", "lb show", "lb explain",
                  "service list", "registry get k", "registry range", "registry watch k -c 1",
                  "raft status", "raft log", "top --once", "version", "cluster join 10.0.0.1",
                  "doctor", "audit evidence"):  # fmt: skip
        for form in ("wide", "json"):
            terminal = cli.terminal(*words.split(), "--no-color", "-o", form, "--timeout", "2")
            terminal.finish()
            shown = re.sub("[\r\n\t]", "", terminal.shown)
            assert shown, words
            odd = re.search("[\x00-\x1f\x7f-\x9f]", shown)
            if odd:
                faults.append(f"{words} -o {form}: {shown[max(0, odd.start() - 80):odd.end()]!r}")
    assert not faults, "\n".join(faults)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
