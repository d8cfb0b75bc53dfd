"""The programs in the user docs of 0.8.0 run on this checkout, except those that an upgrade step changes.

That release's own tests of its docs drive them, in a copy of the release. A driver is skipped while this checkout has
the same tests and the same programs, because its own run of them shows the same.
"""

import ast
import re
import shutil
import subprocess
import sys
from typing import NamedTuple
from xml.etree import ElementTree

import pytest

from tests.releases.history import ROOT, release

RELEASE = "8cdd77f4"

CHANGED = {}
"""The tests that must fail, by their file and name. Each has words of its upgrade step in the changelog."""


class Driver(NamedTuple):
    file: str
    """A file in the release's tests/."""
    keywords: str
    """pytest's `-k` for the tests that run documented programs."""
    programs: str
    """Patterns for the pages and files that have those programs, separated by spaces."""


DRIVERS = [
    Driver("workflows/test_document.py", "program_on_a_page", "docs/choosing.md docs/workflows.md docs/guides/*.md"),
    Driver("workflows/test_examples.py", "", "examples/claims/** examples/orders/**"),
    Driver("workflows/test_gallery.py", "", "examples/workflows/** tests/workflows/gallery.py"),
    Driver("processes/test_readme.py", "readme_s_sample or command_that_a_document_names", "**/*.md"),
    Driver("processes/test_tutorial.py", "", "docs/tutorial.md"),
    Driver("processes/test_sdk.py", "the_example", "examples/quickstart/**"),
    Driver("processes/test_workflow_functions.py", "the_example", "examples/orders/**"),
    Driver("processes/test_claims_example.py", "", "examples/claims/**"),
    Driver("processes/test_json_routes.py", "commands_of_the_guide", "docs/guides/http.md"),
    Driver("processes/test_webhooks.py", "", "docs/guides/webhooks.md"),
    Driver("processes/test_java_guide.py", "", "docs/guides/other-languages.md examples/services/**"),
    Driver("processes/test_generated_clients.py", "", "docs/guides/http.md examples/services/**"),
    Driver("processes/test_services_example.py", "every_order_is_right and SIGKILL", "examples/services/**"),
    Driver("integrations/test_deploy_order.py", "", "docs/guides/changing-code.md"),
    Driver("integrations/test_django_project.py", "guides_commands", "docs/guides/django.md"),
    Driver("integrations/agents/test_chat_example.py", "stop_ends_one_answer", "examples/chat/**"),
]

OTHER_LANGUAGES = ("test_java_guide.py", "test_generated_clients.py", "test_services_example.py")
CODE = re.compile(rb"```.*?```|`konik [^`]+`", re.DOTALL)


def program_in(file):
    """Returns a page's code blocks and commands, a module's syntax tree or another file's bytes. None if missing."""
    if not file.is_file():
        return None
    content = file.read_bytes()
    if file.suffix == ".py":
        return ast.dump(ast.parse(content))
    return CODE.findall(content) if file.suffix == ".md" else content


def functions_that_test(file):
    """Returns the syntax trees of a module's tests. They stay the same if the module's imports change."""
    nodes = ast.parse(file.read_bytes()).body if file.exists() else []
    return {ast.dump(node) for node in nodes if getattr(node, "name", "").startswith("test_")}


def is_repeated(driver, source, checkout):
    """Returns whether the checkout has the driver's tests and programs as the release's source has them."""
    files = [file for pattern in driver.programs.split() for file in source.glob(pattern) if file.is_file()]
    files = [file.relative_to(source) for file in files if "__pycache__" not in file.parts]
    old, new = (functions_that_test(root / "tests" / driver.file) for root in (source, checkout))
    assert files and old, f"the release does not have {driver}"
    return old <= new and all(program_in(source / file) == program_in(checkout / file) for file in files)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    left_out = shutil.ignore_patterns("*.xz", "__pycache__")
    copy = shutil.copytree(release(RELEASE).source, tmp_path_factory.mktemp("release") / "source", ignore=left_out)
    shutil.rmtree(copy / "konik")
    return copy


def case(driver):
    marks = [pytest.mark.fuzz] * driver.file.endswith(OTHER_LANGUAGES)
    return pytest.param(driver, id=driver.file, marks=marks)


@pytest.mark.slow
@pytest.mark.parametrize("driver", [case(driver) for driver in DRIVERS])
def test_only_an_upgrade_step_breaks_a_documented_program(driver, folder, tmp_path):
    changed = {name for file, name in CHANGED if file == driver.file}
    if not changed and is_repeated(driver, release(RELEASE).source, ROOT):
        pytest.skip(f"tests/{driver.file} runs the same programs")
    report = tmp_path / "report.xml"
    marks = "" if driver.file.endswith(OTHER_LANGUAGES) else "not fuzz"  # The release leaves some of these to `fuzz`.
    command = [sys.executable, "-m", "pytest", f"tests/{driver.file}", "-k", driver.keywords, "-m", marks, "--tb=short"]
    done = subprocess.run([*command, f"--junit-xml={report}"], cwd=folder, capture_output=True, text=True)
    assert done.returncode in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED), done.stdout + done.stderr
    # A case has a child element if it has failed or was skipped.
    failed = {case.get("name") for case in ElementTree.parse(report).iter("testcase") if len(case)}
    assert failed == changed, done.stdout


@pytest.mark.parametrize(
    ("file", "text", "is_same"),
    [
        ("page.md", "Other words, and `konik start`.\n```python\nrun()\n```\n", True),
        ("page.md", "Words, and `konik start`.\n```python\nrun(1)\n```\n", False),
        ("page.md", "Words, and `konik run`.\n```python\nrun()\n```\n", False),
        ("example/shop.py", "(sell())  # A comment.", True),
        ("example/shop.py", "sell(1)", False),
        ("example/shop.py", None, False),
        ("tests/test_page.py", "import os\ndef test_page(): run()\ndef test_more(): pass", True),
        ("tests/test_page.py", "def test_page(): pass", False),
        ("tests/test_page.py", None, False),
    ],
)
def test_a_driver_runs_again_once_its_programs_or_its_tests_differ(file, text, is_same, tmp_path):
    released = {
        "page.md": "Words, and `konik start`.\n```python\nrun()\n```\n",
        "example/shop.py": "sell()",
        "tests/test_page.py": "def test_page(): run()",
    }
    for root, files in (("old", released), ("new", released | {file: text})):
        for name, content in files.items():
            if content is not None:
                (tmp_path / root / name).parent.mkdir(parents=True, exist_ok=True)
                (tmp_path / root / name).write_text(content)
    assert is_repeated(Driver("test_page.py", "", "page.md example/**"), tmp_path / "old", tmp_path / "new") == is_same


def test_the_changelog_has_the_upgrade_step_of_each_changed_program():
    top_section = (ROOT / "CHANGELOG.md").read_text().split("\n## ")[1]
    steps = " ".join(top_section.split("\n### Upgrade steps\n")[1].split("\n### ")[0].split())
    files = {driver.file for driver in DRIVERS}
    assert [test for test, words in CHANGED.items() if test[0] not in files or not words or words not in steps] == []
