"""Writes the table by which searches read letters as ASCII, from the Latin-ASCII transform of Unicode's CLDR.

npm pack cldr-transforms && tar xzf cldr-transforms-*.tgz && python scripts/latin_ascii.py package
"""

import json
import re
import textwrap
from collections import defaultdict
from pathlib import Path

import typer

TARGET = Path(__file__).parents[1] / "statemachine" / "values" / "text" / "latin_ascii.py"
RULE = re.compile(r"^\\?(\S) → (.+?) ; #", re.MULTILINE)
"""A rule for one visible character. The others are for accents and white space, which a search ignores anyway."""

LINE_LENGTH = 118
CHARACTERS_PER_LINE = 50

MODULE = '''\
"""CLDR {version}'s Latin-ASCII, in lower case and without punctuation. `scripts/latin_ascii.py` writes this file."""

{notice}

# ruff: noqa: RUF001

from typing import Final

SPELLINGS: Final = {{
{rows}
}}
"""The characters that are read as each string."""
'''


def main(package: Path) -> None:
    """PACKAGE is the unpacked npm package `cldr-transforms`."""
    spellings = defaultdict[str, str](str)
    for character, target in RULE.findall((package / "transforms" / "Latin-ASCII.txt").read_text()):
        spellings[re.sub("[^a-z0-9]", "", target.lower())] += character
    rows = []
    for plain, characters in sorted(spellings.items()):
        lines = "\n        ".join(f'"{line}"' for line in textwrap.wrap(characters, CHARACTERS_PER_LINE))
        rows.append(f'    "{plain}": {lines},' if "\n" not in lines else f'    "{plain}": (\n        {lines}\n    ),')
    paragraphs = (package / "LICENSE").read_text().strip().split("\n\n")
    notice = "\n#\n".join(textwrap.indent(textwrap.fill(text, LINE_LENGTH), "# ") for text in paragraphs)
    version = json.loads((package / "package.json").read_text())["cldrVersion"]
    TARGET.write_text(MODULE.format(version=version, notice=notice, rows="\n".join(rows)))


if __name__ == "__main__":
    typer.run(main)
