"""The programs in the user docs of 0.7.0 run on this checkout, except those that an upgrade step changes.

That release's own tests of its docs drive them. They run in a copy of the release, with this checkout's test helpers.
"""

import shutil
import subprocess
import sys
from xml.etree import ElementTree

import pytest

from tests.releases.history import ROOT, release

RELEASE = "7cc9a3f1"

COMMANDS_EXIST = "test_there_is_every_make_target_and_konik_command_that_a_document_names"
CHANGED = {
    ("processes/test_readme.py", f"{COMMANDS_EXIST}[{page}]"): "[removed names]"
    for page in (
        "deploy/README.md",
        "docs/operations/runbooks.md",
        "docs/reference/actions.md",
        "docs/reference/upgrades.md",
    )
}
CHANGED["workflows/test_document.py", "test_the_program_on_a_page_passes_its_tests[choosing]"] = "add `reveal(…)`"
CHANGED |= dict.fromkeys(
    [
        ("workflows/test_document.py", "test_the_program_on_a_page_passes_its_tests[workflows]"),
        ("workflows/test_document.py", "test_the_program_on_a_page_passes_its_tests[saga]"),
        ("workflows/test_examples.py", "test_their_tests_pass[orders]"),
    ],
    "`retries=False`",
)
CHANGED[
    "integrations/agents/test_chat_example.py", "test_stop_ends_one_answer_and_the_history_outlasts_the_runs_entries"
] = "`on_gap=…`"
"""The tests that must fail, by their driver and name. Each has words of its upgrade step in the changelog."""

DRIVERS = {
    "workflows/test_document.py": "program_on_a_page",
    "workflows/test_examples.py": "",
    "workflows/test_gallery.py": "",
    "processes/test_readme.py": "readme_s_sample or command_that_a_document_names",
    "processes/test_tutorial.py": "",
    "processes/test_sdk.py": "the_example",
    "processes/test_workflow_functions.py": "the_example",
    "processes/test_claims_example.py": "",
    "processes/test_json_routes.py": "commands_of_the_guide",
    "processes/test_java_guide.py": "",
    "processes/test_generated_clients.py": "",
    "processes/test_services_example.py": "every_order_is_right and SIGKILL",
    "integrations/test_deploy_order.py": "",
    "integrations/test_django_project.py": "guides_commands",
    "integrations/agents/test_chat_example.py": "stop_ends_one_answer",
}
"""Files in the release's tests/, each with pytest's `-k` for the tests that run documented programs."""

OTHER_LANGUAGES = ("test_java_guide.py", "test_generated_clients.py", "test_services_example.py")
RENAMED = {
    "cli.commands import dev": "cli.dev import dev",
    "konik.api.cli": "konik.server.cli",
    "konik run ": "konik start ",
}
"""What the drivers themselves use, with its present name. The docs stay as they are."""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    source = release(RELEASE).source
    copy = shutil.copytree(source, tmp_path_factory.mktemp("release"), dirs_exist_ok=True)
    shutil.rmtree(copy / "konik")
    shutil.rmtree(copy / "tests")
    shutil.copytree(ROOT / "tests", copy / "tests", ignore=shutil.ignore_patterns("*.xz", "__pycache__"))
    for file in [*DRIVERS, "workflows/gallery.py"]:
        text = (source / "tests" / file).read_text()
        for old, new in RENAMED.items():
            text = text.replace(old, new)
        (copy / "tests" / file).write_text(text)
    return copy


@pytest.mark.slow
@pytest.mark.parametrize(
    "driver", [pytest.param(file, marks=[pytest.mark.fuzz] * file.endswith(OTHER_LANGUAGES)) for file in DRIVERS]
)
def test_only_an_upgrade_step_breaks_a_documented_program(driver, folder, tmp_path):
    report = tmp_path / "report.xml"
    marks = "" if driver.endswith(OTHER_LANGUAGES) else "not fuzz"  # The release also leaves some of these to `fuzz`.
    command = [sys.executable, "-m", "pytest", f"tests/{driver}", "-k", DRIVERS[driver], "-m", marks, "--tb=short"]
    done = subprocess.run([*command, f"--junit-xml={report}"], cwd=folder, capture_output=True, text=True)
    assert done.returncode in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED), done.stdout + done.stderr
    # A case has a child element if it has failed or was skipped.
    failed = {case.get("name") for case in ElementTree.parse(report).iter("testcase") if len(case)}
    assert failed == {name for file, name in CHANGED if file == driver}, done.stdout


def test_the_changelog_has_the_upgrade_step_of_each_changed_program():
    top_section = (ROOT / "CHANGELOG.md").read_text().split("\n## ")[1]
    steps = " ".join(top_section.split("\n### Upgrade steps\n")[1].split("\n### ")[0].split())
    assert [test for test, words in CHANGED.items() if test[0] not in DRIVERS or not words or words not in steps] == []
