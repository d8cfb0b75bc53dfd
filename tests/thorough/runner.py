"""Runs parts in their lanes, and remembers which of them have passed on a commit."""

import os
import re
import subprocess
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.thorough.parts import Lane, Part, command_line

RECORDS = ".thorough"
"""Holds the parts' logs, and a folder for each commit with a file for each part that has passed. Git ignores it."""

NARROWING_VARIABLES = ("KONIK_SEEDS", "KONIK_FIRST_SEED", "PYTEST_ADDOPTS")
"""A part does not inherit these, or it could be recorded as passed after running fewer tests."""

LOW_PRIORITY = ("nice", "-n", "15")
POLL_SECONDS = 0.05
PROGRESS_SECONDS = 30.0
FAILURE_LINES = 30


@dataclass
class Outcome:
    has_passed: bool = False
    result: str = "not run"
    seconds: float = 0.0


@dataclass
class _Running:
    part: Part
    process: subprocess.Popen[bytes]
    started: float


class Runner:
    def __init__(self, root: Path, parts: tuple[Part, ...], *, skips_passed: bool = True) -> None:
        """`root` is the repository's folder. `parts` are all parts, also those that will not be run."""
        self._root, self._parts, self._skips_passed = root, parts, skips_passed
        self._records = root / RECORDS
        self._commit = self._clean_commit()
        self.outcomes: dict[str, Outcome] = {}

    def run(self, chosen: Sequence[Part]) -> bool:
        """Runs these parts, also after one has failed. Returns whether all have passed."""
        self._records.mkdir(exist_ok=True)
        if self._skips_passed and self._commit is None:
            print("The working tree has changes, so no part is skipped or recorded.", flush=True)
        self.outcomes = {part.name: self._recorded(part) or Outcome() for part in chosen}
        left = [part for part in chosen if not self.outcomes[part.name].has_passed]
        self._run_lanes([part for part in left if part.lane is Lane.ALONE])
        self._run_lanes([part for part in left if part.lane is not Lane.ALONE])
        return all(outcome.has_passed for outcome in self.outcomes.values())

    def table(self) -> str:
        rows = [f"| {name} | {it.result} | {duration(it.seconds)} |" for name, it in self.outcomes.items()]
        return "\n".join(["| part | result | time |", "|---|---|---|", *rows])

    # -- processes --------------------------------------------------------------------------------------------------

    def _run_lanes(self, waiting: list[Part]) -> None:
        running: dict[Lane, _Running] = {}
        reported = time.monotonic()
        try:
            while waiting or running:
                for part in list(waiting):
                    if part.lane not in running:
                        waiting.remove(part)
                        running[part.lane] = self._start(part)
                time.sleep(POLL_SECONDS)
                for lane in [lane for lane, it in running.items() if it.process.poll() is not None]:
                    self._finish(running.pop(lane))
                if running and time.monotonic() - reported >= PROGRESS_SECONDS:
                    reported = time.monotonic()
                    print("  " + "; ".join(map(self._progress, running.values())), flush=True)
        finally:
            for it in running.values():
                it.process.wait()  # Ctrl-C has reached it too, and it must stop its own servers.
                self.outcomes[it.part.name] = Outcome(False, "interrupted", time.monotonic() - it.started)

    def _start(self, part: Part) -> _Running:
        print(f"{part.name}: {part.about}", flush=True)
        if (record := self._record(part)) is not None:
            record.unlink(missing_ok=True)
        command = (*(LOW_PRIORITY if part.lane is Lane.COMPUTING else ()), *command_line(part, self._parts))
        environment = {name: value for name, value in os.environ.items() if name not in NARROWING_VARIABLES}
        with self._log(part).open("wb") as log:
            process = subprocess.Popen(command, cwd=self._root, env=environment, stdout=log, stderr=log)
        return _Running(part, process, time.monotonic())

    def _finish(self, running: _Running) -> None:
        part, output = running.part, self._output(running.part)
        has_passed = running.process.returncode == 0
        skipped = sum(map(int, re.findall(r"\b(\d+) skipped\b.* in [\d.]+s", output)))
        result = ("passed" if has_passed else "FAILED") + (f", {skipped} skipped" if skipped else "")
        self.outcomes[part.name] = outcome = Outcome(has_passed, result, time.monotonic() - running.started)
        print(f"{part.name}: {result} after {duration(outcome.seconds)}", flush=True)
        if not has_passed:
            print(*output.splitlines()[-FAILURE_LINES:], f"The whole output is in {self._log(part)}.", sep="\n")
        elif (record := self._record(part)) is not None and self._clean_commit() == self._commit:
            record.parent.mkdir(exist_ok=True)
            record.write_text(f"{outcome.seconds} {result}")

    def _progress(self, running: _Running) -> str:
        """Describes a part with the last percentage or count in its output."""
        counts = re.findall(r"\d+%(?=\])|^\d+ of \d+", self._output(running.part), re.MULTILINE)
        return f"{running.part.name} {', '.join([duration(time.monotonic() - running.started), *counts[-1:]])}"

    def _log(self, part: Part) -> Path:
        return self._records / f"{part.name}.log"

    def _output(self, part: Part) -> str:
        return self._log(part).read_text(errors="replace")

    # -- records ----------------------------------------------------------------------------------------------------

    def _clean_commit(self) -> str | None:
        """Returns the current commit, or None if the working tree differs from it or is not in a repository."""
        status, head = (
            subprocess.run(["git", *arguments], cwd=self._root, capture_output=True, text=True)
            for arguments in (("status", "--porcelain"), ("rev-parse", "HEAD"))
        )
        return None if status.returncode or status.stdout or head.returncode else head.stdout.strip()

    def _record(self, part: Part) -> Path | None:
        return None if self._commit is None else self._records / self._commit / part.name

    def _recorded(self, part: Part) -> Outcome | None:
        if not self._skips_passed or (record := self._record(part)) is None or not record.exists():
            return None
        seconds, _, result = record.read_text().partition(" ")
        return Outcome(True, f"{result} (earlier)", float(seconds))


def duration(seconds: float) -> str:
    return "{}:{:02}".format(*divmod(round(seconds), 60))
