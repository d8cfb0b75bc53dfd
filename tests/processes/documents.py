"""Reads the code and the settings that the documents tell readers to type."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
FENCED = re.compile(r"^```(\w+)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
DOCUMENTED_PORTS = (2023, 2024, 2025)
DEPLOY = ROOT / "deploy"


def blocks(document: str, language: str) -> list[str]:
    """The examples of that language in a document."""
    return [text for found, text in FENCED.findall((ROOT / document).read_text()) if found == language]


def code_of_http_guide(language):
    return "".join(blocks("docs/guides/http.md", language))


def documented(here: dict[str, str]) -> dict[str, str]:
    """The variables of the document, with what is `here` in the place of what is there."""
    text = (DEPLOY / "README.md").read_text().partition("konik.env <<'END'\n")[2].partition("\nEND\n")[0]
    for there, this in here.items():
        assert there in text, there
        text = text.replace(there, this)
    return dict(line.split("=", 1) for line in text.splitlines())
