"""Checks the cases of many seeds, and shrinks those that fail. A seed is one workflow with its edits and scripts."""

import gc
import re
import sys
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, suppress
from copy import deepcopy
from dataclasses import dataclass, field
from decimal import Decimal
from multiprocessing import get_context
from random import Random
from typing import NamedTuple

from konik.sdk import WorkflowError
from konik.statemachine.version import KNOWN, PYTHON_WORKFLOWS
from tests.migrations import edits, scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, Comparison, Version, Violation, replayed
from tests.migrations.programs import HEADER, Author, Program

ARGUMENTS = (KEY, 1, [Decimal("2.50"), Decimal(4)])
SEEDS = (0, 2_000)
"""The range of seeds. It is larger than 20,000 cases need."""
EDITS = 5
SCRIPTS = 4
UPGRADE_STRIDE = 8
"""For each earlier version that has programs, every eighth seed starts its runs before the upgrade from it."""
PROGRESS_S = 10
VERDICTS = ("SAME", "RECOMPUTED", "DIFFERS", "STAYS")


class Failure(NamedTuple):
    seed: int
    case: Case
    programs: tuple[Program, ...]
    violation: Violation

    def described(self):
        return f"seed {self.seed} violates: {self.violation.rule}\n{self.violation.detail}\n\n{self.case.described()}"

    def shrunk(self):
        """Returns a failure of the same rule, after one pass that removes statements and one that removes stimuli."""
        best = self
        ids = [each.id for program in self.programs for each in _statements(program)]
        for id in dict.fromkeys(ids):
            for keeps_block in (False, True):
                best = best._tried([_without(each, id, keeps_block) for each in best.programs], best.case.script)
        for stimulus in reversed([each for each in self.case.script if each[1] not in (MOVE, "upgrade")]):
            best = best._tried(best.programs, [each for each in best.case.script if each is not stimulus])
        return best

    def _tried(self, programs, script):
        pairs = zip(self.case.versions, programs, strict=True)
        case = Case(tuple(version._replace(source=HEADER + each.source) for version, each in pairs), tuple(script))
        with suppress(WorkflowError, SyntaxError):
            for _, violation in replayed(case, ARGUMENTS, scripts.close).failures if case != self.case else ():
                if violation.rule == self.violation.rule:
                    return Failure(self.seed, case, tuple(programs), violation)
        return self


def _statements(program):
    return [each for root in program.roots for block in root.nested() for each in block.statements]


def _without(program, id, keeps_block):
    """Returns a copy without one statement, or with the statement's first block in its place."""
    program = deepcopy(program)
    for block in [block for root in program.roots for block in root.nested()]:
        if keeps_block and (block is program.functions or block is program.handlers):
            continue
        for index, each in enumerate(block.statements):
            if each.id == id and (each.blocks or not keeps_block):
                block.statements[index : index + 1] = each.blocks[0].statements if keeps_block else []
                break
    return program


@dataclass
class Findings:
    counts: Counter = field(default_factory=Counter)
    failures: list[Failure] = field(default_factory=list)

    def __str__(self):
        counts, cases = self.counts, self.counts["cases"] or 1
        shares = ", ".join(f"{counts[each] / cases:.0%} {each}" for each in VERDICTS)
        features = [name for name in sorted(counts) if f"moved {name}" in counts]
        told = {"cases", "moved", *VERDICTS, *features, *(f"moved {each}" for each in features)}
        return "\n".join(
            [
                f"{counts['cases']:,} cases: {shares}; {counts['moved']:,} moved, {len(self.failures):,} failed",
                *(f"{counts[name]:8,} {name}, of which {counts[f'moved {name}']:,} moved" for name in features),
                *(f"{counts[name]:8,} {name}" for name in sorted(counts.keys() - told)),
            ]
        )

    def kinds(self):
        """Returns the smallest failure of each seed and rule, the smallest first."""
        found = {}
        for each in sorted(
            self.failures, key=lambda each: (len(each.case.versions), len(each.case.versions[0].source))
        ):
            found.setdefault((each.seed, each.violation.rule), each)
        return list(found.values())


def run(seeds, processes=1, cases=None):
    """Checks the seeds in order, until there are at least `cases` cases. Prints its progress."""
    total, reported = Findings(), time.monotonic()
    with ExitStack() as stack:
        mapped = map
        if processes > 1:
            pool = ProcessPoolExecutor(processes, get_context("spawn"), spare_the_collector)
            stack.callback(pool.shutdown, cancel_futures=True)
            mapped = pool.map
        for found in mapped(check_seed, seeds):
            total.counts += found.counts
            total.failures += found.failures
            for each in found.kinds():
                _say(f"seed {each.seed}: {each.violation.rule}: {each.violation.detail.strip().splitlines()[-1]}")
            if cases is not None and total.counts["cases"] >= cases:
                break
            if time.monotonic() - reported > PROGRESS_S:
                reported = time.monotonic()
                _say(f"{total.counts['workflows']:,} workflows, {total.counts['cases']:,} cases")
    return total


def _say(line):
    print(line, file=sys.stderr, flush=True)


def spare_the_collector():
    gc.freeze()
    gc.set_threshold(50_000)


def check_seed(seed):
    random, started = Random(seed), time.process_time()
    active_version = min(KNOWN, PYTHON_WORKFLOWS.version + (-1 - seed) % UPGRADE_STRIDE)
    upgrades = active_version < KNOWN
    comparison, programs = _versions(Author(random), active_version)
    first, *others = programs
    handled = {event for each in programs for event in re.findall(r"@interrupt\((\w+)", each.source)}
    seen = []
    for _ in range(SCRIPTS):
        comparison.start(first)
        if (script := scripts.drawn(random, comparison.cluster, handled, upgrades)) in seen:
            continue
        seen.append(script)
        points = comparison.use(script)
        if not upgrades:
            comparison.check_variables()
        for version, index in ((version, index) for version in others for index in points):
            later = random.choice([each for each in points if each >= index][:3])
            second = (later, random.choice([each for each in programs if each != version]))
            is_thorough, is_twice = random.random() < 0.2, random.random() < 0.25
            if comparison.check((index, version), is_thorough=is_thorough) and is_twice:
                comparison.check((index, version), second, is_thorough=is_thorough)
    failures = [
        Failure(seed, case, tuple(programs[each] for each in case.versions), violation)
        for case, violation in comparison.failures
    ]
    costs = Counter({"workflows": 1, "edits": len(others), "ms of CPU": round(1000 * (time.process_time() - started))})
    return Findings(comparison.counts + costs, failures)


def _versions(author, active_version):
    """Returns a comparison, and the program of each version that it has. An edit may build on an earlier one."""
    comparison = None
    while comparison is None:
        first = Version(HEADER + (program := author.program()).source)
        with suppress(WorkflowError):
            comparison = Comparison(first, ARGUMENTS, scripts.close, active_version)
    programs = {first: program}
    while len(programs) <= EDITS:
        base = author.pick(first, first, author.pick(*programs))
        program, edit = edits.edited(programs[base], author)
        version = Version(HEADER + program.source, base.edits | {edit})
        try:
            if comparison.add(version):
                programs[version] = program
        except (WorkflowError, SyntaxError):
            comparison.counts["edits that the compiler refuses"] += 1
    return comparison, programs
