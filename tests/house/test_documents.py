"""The reference is what the code says, and the site of the documents can be built: every link leads somewhere."""

import re
import runpy
import subprocess
import sys
from pathlib import Path

import pytest

import konik.sdk
from tests.house.source_texts import texts

ROOT = Path(__file__).parents[2]


STALE_PAGES = r"""
import re, sys
from scripts import reference
reference.INTEGRATIONS = [name for name in reference.INTEGRATIONS if name not in sys.argv]
for name, page in reference.PAGES.items():
    sections = re.split(r"(?=\n## )", open(f"docs/reference/{name}.md").read())
    if page() != "".join(each for each in sections if each.split()[1] not in sys.argv):
        print(name)
"""
ADAPTERS = [f"konik.sdk.agents.{name}" for name in ("pydantic_ai", "openai_agents", "langgraph")]
"""Importing their frameworks takes several times as long as writing the reference."""


@pytest.mark.parametrize("omitted", [ADAPTERS, pytest.param([], marks=pytest.mark.slow)], ids=["core", "all"])
def test_the_reference_is_what_the_code_says(omitted: list[str]) -> None:
    ran = subprocess.run([sys.executable, "-c", STALE_PAGES, *omitted], cwd=ROOT, capture_output=True, text=True)
    assert (ran.stdout, ran.returncode) == ("", 0), f"run `make docs` to update: {ran.stdout}{ran.stderr}"


@pytest.mark.slow
def test_the_site_can_be_built(tmp_path: Path) -> None:
    sphinx = "import gc; gc.disable(); import sphinx.__main__"  # Collections of its large trees would slow it down.
    build = [sys.executable, "-c", sphinx, "-q", "-W", "--keep-going", "-c", "docs", ".", str(tmp_path)]
    ran = subprocess.run(build, cwd=ROOT, capture_output=True, text=True)
    assert ran.returncode == 0, ran.stderr
    assert (tmp_path / "docs" / "tutorial.html").exists()
    linked = re.findall(r"\]\((.+?)\)", (tmp_path / "llms.txt").read_text())
    assert "docs/tutorial.md" in linked
    assert [page for page in linked if (tmp_path / page).read_text() != (ROOT / page).read_text()] == []


@pytest.mark.slow
def test_llms_txt_lists_every_page_of_the_manual_and_begins_with_the_tutorial() -> None:
    text, pages = runpy.run_path(str(ROOT / "docs" / "conf.py"))["llms_txt"](ROOT.resolve())
    assert text.startswith("# Konik\n\n> Konik is ")
    assert pages[:2] == ["docs/tutorial.md", "docs/choosing.md"]
    assert {page.relative_to(ROOT).as_posix() for page in (ROOT / "docs").rglob("*.md")} - {*pages} == {"docs/index.md"}
    assert "- [Events](docs/guides/events.md): Events carry messages to a run and from it.\n" in text


def test_each_name_of_the_sdk_is_on_one_page_and_the_main_page_is_short() -> None:
    pages = [
        (ROOT / "docs" / "reference" / f"{name}.md").read_text() for name in ("sdk", "errors", "results", "builder")
    ]
    names = [re.findall(r"^### (\w+)$", page, re.MULTILINE) for page in pages]
    assert sorted(name for page in names for name in page) == sorted(konik.sdk.__all__)
    assert len(names[0]) <= 60


def test_a_newcomer_reads_two_short_pages() -> None:
    assert sum(len((ROOT / "docs" / page).read_text().split()) for page in ("tutorial.md", "choosing.md")) < 5000


@pytest.mark.slow
def test_the_messages_of_troubleshooting_are_those_that_people_see() -> None:
    rows = [line for line in (ROOT / "docs" / "troubleshooting.md").read_text().splitlines() if line.startswith("| `")]
    messages = [message for row in rows for message in re.findall("`(.+?)`", row.split(" | ")[0])]
    said = {
        text
        for room in ("api", "httpclient", "objectstore", "sdk", "server", "statemachine")
        for text in texts(ROOT / room)
    }
    assert len(messages) > 15
    assert [message for message in messages if not any(message in text for text in said)] == []
