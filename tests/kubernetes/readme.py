"""Runs the commands in the chart's README."""

import re
import subprocess
from pathlib import Path

from tests.kubernetes.pods import NAMESPACE, SECONDS_MAX
from tests.releases.history import ROOT

README = ROOT / "deploy" / "helm" / "konik" / "README.md"


def blocks(heading: str, language: str = "sh") -> list[str]:
    """Returns the code blocks in a section, for the tests' namespace."""
    section = README.read_text().partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return re.findall(rf"```{language}\n(.*?)```", section.replace("-n konik", f"-n {NAMESPACE}"), re.DOTALL)


def run(block: str, directory: Path = ROOT) -> str:
    """Runs a shell block, and returns its output."""
    command = ["sh", "-ec", block]
    try:
        return subprocess.check_output(command, cwd=directory, stdin=subprocess.DEVNULL, text=True, timeout=SECONDS_MAX)
    except subprocess.CalledProcessError as error:
        error.add_note(error.output)
        raise
