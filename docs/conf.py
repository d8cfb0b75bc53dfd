"""The documentation site: `make docs`. Its source is the whole repository, because the pages link to programs in it."""

import re
from pathlib import Path

from sphinx.application import Sphinx

project = "Konik"
copyright = "the authors of Konik"  # noqa: A001
root_doc = "docs/index"
include_patterns = ["*.md", "tests/README.md"] + [
    f"{folder}/**.md"
    for folder in ("docs", "deploy", "examples", "cluster", "statemachine", "sdk", "api", "httpclient")
]
exclude_patterns = ["**/.*", "**/node_modules"]
source_suffix = {".md": "markdown"}
extensions = ["myst_parser"]
myst_heading_anchors = 4
html_theme = "furo"
html_title = "Konik"
html_copy_source = False


def llms_txt(source: Path) -> tuple[str, list[str]]:
    """Returns the text of `llms.txt` (https://llmstxt.org), and the pages that it links to.

    It has the title, the first paragraph and the navigation of the index page.
    """
    index = (source / f"{root_doc}.md").read_text()
    title, *paragraphs = index.split("\n\n")
    text, pages = f"{title}\n\n> {_on_one_line(paragraphs[0] if paragraphs else project)}\n", []
    for caption, entries in re.findall(r"^:caption: (.+?)\n.*?\n\n(.+?)^```", index, re.MULTILINE | re.DOTALL):
        text += f"\n## {caption}\n\n"
        for entry in entries.split():
            page = (source / "docs" / f"{entry}.md").resolve().relative_to(source).as_posix()
            heading, first = re.findall(r"^# (.+)\n\n((?:.+\n)*)", (source / page).read_text(), re.MULTILINE)[0]
            summary = re.match(r"`?\w.*?[.:](?= |$)", _on_one_line(first))
            text += f"- [{heading}]({page})" + (f": {summary[0].rstrip(':')}\n" if summary else "\n")
            pages.append(page)
    return text, pages


def _on_one_line(markdown: str) -> str:
    """Also removes the links, whose targets are relative to another folder."""
    return " ".join(re.sub(r"\[(.+?)\]\(.+?\)", r"\1", markdown, flags=re.DOTALL).split())


def on_build_finished(app: Sphinx, error: Exception | None) -> None:
    """Writes `llms.txt` for coding assistants, and puts the Markdown of each page beside its HTML."""
    if error is not None:
        return
    source, site = Path(app.srcdir).resolve(), Path(app.outdir)
    text, pages = llms_txt(source)
    (site / "llms.txt").write_text(text)
    for page in pages:
        (site / page).write_text((source / page).read_text())


def setup(app: Sphinx) -> None:
    app.connect("build-finished", on_build_finished)
