"""A script is a workflow with one history. It can be printed, replayed and shrunk."""

from collections import Counter
from functools import lru_cache
from textwrap import indent
from typing import NamedTuple

from konik.sdk import WorkflowSyntaxError
from tests.explorer import (
    bulk_jobs,
    clusters,
    constructs,
    delays,
    exchanges,
    failure_holds,
    repairs,
    requesters,
    stimuli,
    variants,
    webhooks,
)
from tests.explorer.constructs import Compound, Deadline, OnInterrupt
from tests.explorer.programs import Program
from tests.explorer.search import Space
from tests.explorer.stimuli import Start, Time
from tests.explorer.workflows import flattened


class Script(NamedTuple):
    """Its `repr` is the Python expression that builds it, and `parse` reads that."""

    workflow: tuple
    stimuli: tuple
    cluster: type = clusters.OnePartition

    def __repr__(self):
        cluster = "" if self.cluster is clusters.OnePartition else f", {self.cluster.__name__}"
        return f"Script({list(self.workflow)}, {list(self.stimuli)}{cluster})"

    def replay(self):
        """Returns the history with its epilogue, and the violations that have ended it.

        A stimulus that is not possible is left out, so that any part of a script is a script.
        """
        with self.cluster.lowered_limits():
            space = _space(tuple(self.workflow), self.cluster)
            history = space.start
            for stimulus in self.stimuli:
                if stimulus in stimuli.choices(history[-1].node.ledger):
                    history, found = space.extended(history, stimulus)
                    if found:
                        return history, found
            return space.settled(history)

    def described(self):
        """The source, each stimulus with its consequences, and the violations."""
        history, found = self.replay()
        lines = []
        for earlier, edge in zip(history, history[1:], strict=False):
            lines.append(f"{edge.stimulus!r:28}{'; '.join(_consequences(earlier.node.ledger, edge))}".rstrip())
        lines += [f"violates {each.rule}: {each.detail}" for each in found]
        body = "\n".join([history[0].node.ledger.program.source.strip(), "", *lines])
        return f"{self!r}\n\n{indent(body, '    ')}"

    def shrunk(self, rule):
        """Returns a script that violates the rule, and from which nothing can be removed."""
        for smaller in self._smaller():
            try:
                history, found = smaller.replay()
            except WorkflowSyntaxError:
                continue
            played = smaller._replace(stimuli=tuple(each.stimulus for each in history[1:]))
            is_smaller = played.workflow != self.workflow or len(played.stimuli) < len(self.stimuli)
            if is_smaller and any(each.rule == rule for each in found):
                return played.shrunk(rule)
        return self

    def _smaller(self):
        given = tuple(self.stimuli)
        for width in (1, 2):
            for index in range(len(given) - width + 1):
                yield self._replace(stimuli=given[:index] + given[index + width :])
        for workflow in _smaller_blocks(tuple(self.workflow)):
            if not all(isinstance(each, OnInterrupt) for each in workflow):
                yield self._replace(workflow=workflow)
                for index in range(len(given)):
                    yield self._replace(workflow=workflow, stimuli=given[:index] + given[index + 1 :])

    @property
    def features(self):
        """Its constructs and stimuli, without their order."""
        named = (type(each).__name__ if isinstance(each, Compound) else repr(each) for each in flattened(self.workflow))
        return Counter([*named, *(type(each).__name__ for each in self.stimuli)])


def parse(text):
    modules = constructs, exchanges, stimuli, repairs, clusters, bulk_jobs, requesters, delays, failure_holds, variants
    modules += (webhooks,)
    return eval(text, {name: each for module in modules for name, each in vars(module).items()} | {"Script": Script})


def play(text):
    """Requires that each stimulus of the script is possible and that the laws hold. Returns the last edge."""
    script = parse(text)
    history, violations = script.replay()
    assert not violations, script.described()
    played = history[1 : 1 + len(script.stimuli)]
    assert [each.stimulus for each in played] == script.stimuli, "a stimulus was not possible"
    return played[-1]


@lru_cache(maxsize=64)
def _space(workflow, cluster):
    is_changed = issubclass(cluster, failure_holds.Holding)
    return Space(Program(workflow) if is_changed else _program(workflow), cluster)


@lru_cache(maxsize=64)
def _program(workflow):
    """The kinds of cluster that do not change the compiled workflows share them."""
    return Program(workflow)


def _smaller_blocks(block):
    """Yields the block with one construct removed, simplified, or replaced by one of its own blocks."""
    for index, each in enumerate(block):
        options = [(), *((simpler,) for simpler in each.simpler)]
        if isinstance(each, Compound):
            options += [inner for inner in each.blocks if not isinstance(inner[0], Deadline) or len(block) == 1]
            for place, inner in enumerate(each.blocks):
                for smaller in filter(None, _smaller_blocks(inner)):
                    options.append((type(each)(*each.blocks[:place], smaller, *each.blocks[place + 1 :]),))
        for option in options:
            yield (*block[:index], *option, *block[index + 1 :])


def _consequences(before, edge):
    after, stimulus = edge.node.ledger, edge.stimulus
    if (subject := stimulus.subject(before)) is not None:
        yield subject
    if isinstance(stimulus, Time):
        yield f"{(after.now_ms - before.now_ms) / 1000:g} s later"
    for each in sorted(set(after.sent) - set(before.sent)):
        yield f"{each.content} is acknowledged"
    for each in sorted(after.marks - before.marks, key=lambda each: (each.site.number, each.word)):
        yield f"site {each.site.number} {each.word} {each.value}".rstrip()
    for each in after.open_attempts:
        if all(each.scheduled != other.scheduled for other in before.attempts):
            yield f"the worker gets {each.task}({each.call}) with the key {each.key}"
    if after.outcome is not None and (before.outcome is None or isinstance(stimulus, Start)):
        yield f"the run fails with {after.outcome.exception}" if after.outcome.exception else "the run completes"
