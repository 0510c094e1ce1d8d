"""The code blocks of the manual's page about network cards, which the guests run as they are."""
import json
import pathlib
import re

TREE = pathlib.Path(__file__).resolve().parents[2]
PAGE = TREE / "tools/manual/hardware.md"


def blocks(heading, language="sh", page=PAGE):
    """The blocks between that heading and the next one."""
    found = re.search(rf"^##+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", page.read_text(),
                      re.M | re.S)
    assert found, f'{page.name} has no heading "{heading}"'
    return re.findall(rf"^```{language}\n(.*?)^```$", found[1], re.M | re.S)


def block(heading):
    (only,) = blocks(heading)
    return only


def example_port(heading):
    return json.loads(blocks(heading, "json")[0])["ports"][0]


def further_packages():
    """Debian's packages that the first step installs along with ours."""
    return block("1. Install").split("*.deb")[1].split()
