"""Checks the cases of many seeds, and shrinks those that fail. A seed is one workflow with its edits and scripts."""

import gc
import re
import sys
import time
import traceback
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, suppress
from copy import deepcopy
from dataclasses import dataclass, field
from decimal import Decimal
from functools import partial
from itertools import count
from multiprocessing import get_context
from random import Random
from typing import NamedTuple

from konik.sdk import KonikError
from konik.statemachine.version import KNOWN, PYTHON_WORKFLOWS
from tests.migrations import edits, scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, Comparison, Version, Violation, replayed
from tests.migrations.programs import HEADER, Author, Program
from tests.straight import oracle
from tests.workflows.generated.comparison import losing_updates

ARGUMENTS = (KEY, 1, [Decimal("2.50"), Decimal(4)], 0, "dollar")
EDITS = 5
DRAWS_MAX = 150
SCRIPTS_MAX = 12
CASES_PER_SEED = 40
"""Scripts are drawn until a seed has this many cases, so that they outweigh the compiler's work."""
UPGRADE_STRIDE = 8
"""For each earlier version that has programs, every eighth seed starts its runs before the upgrade from it."""
PROGRESS_S = 30
EXAMPLES_MAX = 6
VERDICTS = ("SAME", "RECOMPUTED", "DIFFERS", "STAYS")
SCRIPT = """\
from math import inf
from tests.migrations.campaigns import ARGUMENTS, HEADER, Case, Version, replayed, scripts
from tests.migrations.edits import Edit

VERSIONS = (
{versions})
SCRIPT = {script}

for _, violation in replayed(Case(VERSIONS, SCRIPT), ARGUMENTS, scripts.close).failures:
    raise SystemExit("\\n".join(violation.args))
"""


class Failure(NamedTuple):
    seed: int
    case: Case
    programs: tuple[Program, ...]
    violation: Violation

    def described(self):
        return f"seed {self.seed} violates: {self.violation.rule}\n{self.violation.detail}\n\n{self.case.described()}"

    @property
    def edits(self):
        return "+".join(sorted(each.name for each in self.case.versions[-1].edits ^ self.case.versions[-2:][0].edits))

    def script(self):
        """Returns a program that checks only this case."""
        versions = "".join(
            f"    Version(HEADER + '''\\\n{each.source.removeprefix(HEADER)}''', {each.edits!r}),\n"
            for each in self.case.versions
        )
        return SCRIPT.format(versions=versions, script=self.case.script)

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
        with suppress(KonikError, SyntaxError):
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
    shares: Counter = field(default_factory=Counter)

    def summary(self):
        counts, cases = self.counts, self.counts["cases"] or 1
        verdicts = ", ".join(f"{counts[each] / cases:.0%} {each}" for each in VERDICTS)
        lines = [f"{'':44}   cases  moved   with the same past"]
        for label in sorted({label for label, _, _ in self.shares}):
            lines.append(f"{label:44}{self._share(label, (False, True))}{self._share(label, (True,))}")
        lines += [f"{counts[name]:8,} {name}" for name in sorted(counts.keys() - {"cases", *VERDICTS})]
        lines.append(f"{counts['cases']:,} cases at {counts['ms of CPU'] / cases:.0f} ms: {verdicts}")
        return lines

    def __str__(self):
        lines = self.summary()
        for rule, failures in self.causes().items():
            seeds = {each.edits: each.seed for each in reversed(failures)}
            examples = ", ".join(f"{name} in {seeds[name]}" for name in sorted(seeds, key=len)[:EXAMPLES_MAX])
            lines.append(f"{len(failures):8,} fail {rule!r}: {examples}")
        return "\n".join(lines)

    def _share(self, label, pasts):
        stayed, moved = (sum(self.shares[label, past, moves] for past in pasts) for moves in (False, True))
        return f"{stayed + moved:8,} {moved / (stayed + moved):6.1%}" if stayed + moved else ""

    def require_no_failure(self):
        shown = list(self.causes().values())[:EXAMPLES_MAX]
        assert not shown, "\n\n".join(each[0].described() for each in shown)

    def causes(self):
        """Returns the failures of each rule, the smallest first."""
        found = {}
        for each in sorted(self.failures, key=lambda it: (it.violation.rule, len(it.case.versions), len(str(it.case)))):
            found.setdefault(each.violation.rule, []).append(each)
        return found


def run(seeds, processes=1, cases=None, edit=None, check=None):
    """Checks the seeds in order, until there are at least `cases` cases. Prints its progress and each failure."""
    total, reported = Findings(), time.monotonic()
    with ExitStack() as stack:
        mapped = map
        if processes > 1:
            pool = ProcessPoolExecutor(processes, get_context("spawn"), prepare_process)
            stack.callback(pool.shutdown, cancel_futures=True)
            mapped = pool.map
        for found in mapped(partial(_findings_of, check or check_seed, edit=edit), seeds):
            total.counts += found.counts
            total.failures += found.failures
            total.shares += found.shares
            for rule, failures in found.causes().items():
                _say(f"seed {failures[0].seed}: {len(failures)} fail {rule!r}: {failures[0].edits}")
            if cases is not None and total.counts["cases"] >= cases:
                break
            if time.monotonic() - reported > PROGRESS_S:
                reported = time.monotonic()
                _say(f"{total.counts['cases']:,} cases, {len(total.failures):,} failed")
    return total


def _findings_of(check, seed, edit):
    """An exception outside a case is a failure of its seed, with an empty case, and the campaign continues."""
    try:
        return check(seed, edit=edit)
    except Exception as error:
        violation = Violation(f"{type(error).__name__} outside a case", traceback.format_exc())
        return Findings(failures=[Failure(seed, Case((Version(""),), ()), (), violation)])


def _say(line):
    print(line, file=sys.stderr, flush=True)


def prepare_process():
    oracle.enable_if_asked()
    gc.freeze()
    gc.set_threshold(50_000)


@losing_updates()
def check_seed(seed, cases=CASES_PER_SEED, edit=None):
    """With the name of an `edit`, the workflow gets only that one, and a share of the cases."""
    random, started = Random(seed), time.process_time()
    active_version = min(KNOWN, PYTHON_WORKFLOWS.version + (-1 - seed) % UPGRADE_STRIDE)
    upgrades = active_version < KNOWN
    kind, size = edit or list(edits.KINDS)[seed % len(edits.KINDS)], 1 if edit else EDITS
    comparison, programs = _versions(Author(random), active_version, kind, size)
    first, *others = programs
    handled = {event for each in programs for event in re.findall(r"@interrupt\((\w+)", each.source)}
    seen = []
    for _ in range(SCRIPTS_MAX):
        if comparison.counts["cases"] >= cases * size / EDITS:
            break
        comparison.start(first)
        if (script := scripts.drawn(random, comparison.cluster, handled, upgrades)) in seen:
            continue
        seen.append(script)
        points = comparison.use(script)
        if not upgrades and all(each[1] != "rewind" for each in script):
            comparison.check_variables()
        for version, index in ((version, index) for version in others for index in points):
            later = random.choice([each for each in points if each >= index][:3])
            second = (later, random.choice([first, first, *(each for each in programs if each != version)]))
            is_thorough, is_twice = random.random() < 0.2, random.random() < 0.25
            if comparison.check((index, version), is_thorough=is_thorough) and is_twice:
                comparison.check((index, version), second, is_thorough=is_thorough)
    failures = [
        Failure(seed, case, tuple(programs[each] for each in case.versions), violation)
        for case, violation in comparison.failures
    ]
    costs = Counter({"workflows": 1, "edits": len(others), "ms of CPU": round(1000 * (time.process_time() - started))})
    return Findings(comparison.counts + costs, failures, comparison.shares)


def _versions(author, active_version, kind, size):
    """Returns a comparison, and the program of each version that it has. An edit may build on an earlier one.

    The seeds take turns at the `kind` of the first edit, and the workflow is one to which that applies.
    """
    for draw in count():
        program = author.program()
        if (change := edits.edited(program, author, kind)) or draw > DRAWS_MAX:
            with suppress(KonikError):
                first = Version(HEADER + program.source)
                comparison = Comparison(first, ARGUMENTS, scripts.close, active_version)
                if comparison.has_a_wait():
                    break
    programs, base = {first: program}, first
    while len(programs) <= size:
        if change is not None:
            program, edit = change
            version = Version(HEADER + program.source, base.edits | {edit})
            try:
                if comparison.add(version):
                    programs[version] = program
            except KonikError, SyntaxError:
                comparison.counts[f"edits are refused: {edit.name}"] += 1
        base = author.pick(first, first, author.pick(*programs))
        change = edits.edited(programs[base], author, edits.drawn_kind(author.random))
    return comparison, programs
