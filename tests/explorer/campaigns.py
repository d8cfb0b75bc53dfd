"""Explores many workflows, in one or several processes, and groups their violations into kinds."""

import gc
import sys
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass, field
from math import ceil
from multiprocessing import get_context
from random import Random
from typing import NamedTuple

from konik.sdk import WorkflowSyntaxError
from tests.explorer import workflows
from tests.explorer.clusters import OnePartition
from tests.explorer.constructs import OnInterrupt, Repairable, Until
from tests.explorer.extension import Extension
from tests.explorer.programs import Program
from tests.explorer.scripts import Script
from tests.explorer.search import Space
from tests.explorer.variants import CreatedTasks
from tests.straight import oracle

PROGRESS_S = 10


class Exhaustive(NamedTuple):
    """Every workflow of one size, with every order of `depth` stimuli. With `stride`, `seed` draws one in n."""

    size: int
    depth: int
    cluster: type = OnePartition
    stride: int = 1
    only_basic: bool = False
    seed: int = 0

    @property
    def name(self):
        return f"size-{self.size}-{self.cluster.__name__}"

    def __str__(self):
        share = "every workflow" if self.stride == 1 else f"one workflow in {self.stride} (seed {self.seed})"
        basic = ", only basic constructs and stimuli" if self.only_basic else ""
        return f"{share} of size {self.size}, every order of {self.depth} stimuli{basic}, {self.cluster.__name__}"

    def population(self):
        return workflows.of_size(self.size, self.only_basic)

    def jobs(self):
        population = self.population()
        return Random(f"share {self}").sample(population, ceil(len(population) / self.stride))

    def workflow(self, job):
        return job

    def search(self, space, job):
        space.explore(self.depth, self.only_basic)


class Sampled(NamedTuple):
    """For each seed, a larger workflow with some longer histories."""

    seeds: range
    cluster: type = OnePartition
    size: int = 7
    length: int = 12
    walks: int = 10

    @property
    def name(self):
        return f"seeds-{self.cluster.__name__}"

    def __str__(self):
        seeds = f"seeds {self.seeds.start} to {self.seeds.stop - 1}"
        return f"{seeds}, size up to {self.size}, {self.walks} orders of {self.length} stimuli, {self.cluster.__name__}"

    def jobs(self):
        return self.seeds

    def workflow(self, job):
        random = Random(job)
        return workflows.drawn(random, random.randint(3, self.size))

    def search(self, space, job):
        random = Random(f"histories {job}")
        for _ in range(self.walks):
            space.walk(random, self.length, self.weights)

    @staticmethod
    def weights(choices):
        return [each.weight for each in choices]


class Repaired(Extension):
    """Another campaign, whose runs are also migrated, assigned to and rewound."""

    addition = "repairs"

    def workflow(self, job):
        workflow = self.plain.workflow(job)
        handlers = [each for each in workflow if isinstance(each, OnInterrupt)]
        return (*handlers, Repairable(), *workflow[len(handlers) :])


@dataclass
class Findings:
    counts: Counter = field(default_factory=Counter)
    failures: list[tuple[str, Script]] = field(default_factory=list)
    """Scripts that are not shrunk yet, each with the rule that it violates."""

    def add(self, other):
        self.counts.update(other.counts)
        self.failures += other.failures

    def __str__(self):
        return ", ".join(f"{count:,} {name}" for name, count in self.counts.items())

    def of_rules(self, is_wanted):
        return Findings(self.counts, [(rule, script) for rule, script in self.failures if is_wanted(rule)])

    def kinds(self):
        """Yields one shrunk script for each kind of violation, with its rule.

        A failure is of a known kind if it violates the same rule, and has all the features of that kind's script.
        """
        seen = []
        for rule, script in sorted(self.failures, key=lambda each: (each[0], each[1].features.total())):
            if not _is_among(seen, rule, script):
                shrunk = script.shrunk(rule)
                if not _is_among(seen, rule, shrunk):
                    yield rule, shrunk
                seen += [(rule, shrunk.features), (rule, script.features)]


def _is_among(seen, rule, script):
    features = script.features
    return any(rule == other and known <= features for other, known in seen)


def run(parts, processes=1):
    """Explores each part, and prints its bounds, its progress and its counts."""
    total = Findings()
    with ExitStack() as stack:
        mapped = map
        if processes > 1:
            mapped = stack.enter_context(ProcessPoolExecutor(processes, get_context("spawn"), _prepare_process)).map
        for part in parts:
            found, jobs = Findings(), part.jobs()
            started = reported = time.monotonic()
            _say(f"{part}")
            for done, each in enumerate(mapped(_explore, [part] * len(jobs), jobs), 1):
                found.add(each)
                if time.monotonic() - reported > PROGRESS_S:
                    reported = time.monotonic()
                    _say(f"    {done:,} of {len(jobs):,} workflows")
            _say(f"    {found}, in {time.monotonic() - started:.0f} s")
            total.add(found)
    _say(f"in all: {total}")
    return total


def _prepare_process():
    oracle.enable_if_asked()
    # A search keeps nearly all that it allocates, so frequent collections would only walk it again and again.
    gc.freeze()
    gc.set_threshold(100_000)


def _say(line):
    print(line, file=sys.stderr, flush=True)


def _explore(part, job):
    workflow = part.workflow(job)
    program, started = Program(workflow), time.process_time()
    with part.cluster.lowered_limits():
        try:
            space = Space(program, part.cluster)
        except WorkflowSyntaxError:
            if not program.find(Until | CreatedTasks):  # Not every place can have an asyncio task.
                raise
            return Findings(Counter({"refused workflows": 1}))  # Law 8 allows that for a handler that blocks.
        part.search(space, job)
    counts = {
        "workflows": 1,
        "histories": space.histories,
        "states": len(space.nodes),
        "transitions": space.transitions,
    }
    counts["ms of CPU"] = round(1000 * (time.process_time() - started))
    failures = [(rule, Script(workflow, given, part.cluster)) for (rule, _), given in space.failures.items()]
    return Findings(Counter(counts), failures)
