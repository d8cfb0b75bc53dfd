"""The search through the histories of one workflow.

A history is a path through a graph whose nodes are states with their ledgers. Each edge is computed and checked once,
from a snapshot of its node, so orders of stimuli that reach the same node share everything after it. A history ends at
its first violation.
"""

import traceback
from typing import NamedTuple

from tests.explorer import stimuli
from tests.explorer.laws import rules
from tests.explorer.laws.rules import Transition, Violation
from tests.explorer.ledger import Ledger, observed
from tests.explorer.stimuli import Delay, Start, Stimulus

EPILOGUE_MAX = 12


class Node:
    def __init__(self, ledger, snapshot):
        self.ledger, self.snapshot, self.edges = ledger, snapshot, {}


class Edge(NamedTuple):
    stimulus: Stimulus | None
    """None for the edge that leads to the first node."""
    node: Node
    violations: list[Violation]


class Space:
    """The graph of one program, as far as it was explored."""

    def __init__(self, program, cluster_class):
        self.cluster = cluster = cluster_class(program)
        ledger = Ledger(
            program, cluster.now_ms, needs_delay=getattr(cluster, "delays", False), partitions=len(cluster.engines)
        )
        self.start = [Edge(None, Node(ledger, cluster.snapshot()), [])]
        """The empty history."""
        self.nodes = {}
        self.histories = self.transitions = 0
        self.failures = {}
        """The shortest stimuli that violate a rule, by that rule and by the classes of the stimuli."""

    def after(self, node, stimulus):
        """Returns the edge of a stimulus."""
        if stimulus not in node.edges:
            cluster = self.cluster
            cluster.restore(node.snapshot)
            ledger = observed(stimulus.apply(node.ledger, cluster), cluster)
            found = rules.violations(rules.TRANSITION_RULES, Transition(node.ledger, stimulus, ledger, cluster))
            key = ledger, cluster.state()
            if (target := self.nodes.get(key)) is None:
                target = self.nodes[key] = Node(ledger, cluster.snapshot())
            node.edges[stimulus] = Edge(stimulus, target, found)
            self.transitions += 1
        return node.edges[stimulus]

    def extended(self, history, stimulus):
        """Returns the longer history, and the violations at its end."""
        try:
            edge = self.after(history[-1].node, stimulus)
            longer = [*history, edge]
            return longer, edge.violations or rules.violations(rules.HISTORY_RULES, self, longer)
        except Exception as error:
            # It may be the engine's or the explorer's. Either needs a shrunk script.
            found = [Violation(f"internal.{type(error).__name__}", "".join(traceback.format_exception(error)))]
            return [*history, Edge(stimulus, history[-1].node, found)], found

    def explore(self, depth, only_basic=False, history=None):
        """Tries every order of `depth` stimuli, besides the start and the epilogue."""
        history = history or self.start
        choices = stimuli.choices(history[-1].node.ledger) if depth else []
        choices = [each for each in choices if each.is_basic or not only_basic]
        for stimulus in choices:
            longer, found = self.extended(history, stimulus)
            if found:
                self._end(longer, found)
            else:
                self.explore(depth - (type(stimulus) not in (Delay, Start)), only_basic, longer)
        if not choices:
            self._end(*self.settled(history))

    def walk(self, random, length, weights):
        """Tries one random history. `weights` gets the possible stimuli, and says how likely each one is."""
        history, found = self.start, []
        while not found and len(history) <= length and (choices := stimuli.choices(history[-1].node.ledger)):
            (stimulus,) = random.choices(choices, weights(choices))
            history, found = self.extended(history, stimulus)
        self._end(*((history, found) if found else self.settled(history)))

    def settled(self, history):
        """Returns the history with its epilogue, and the violations at its end."""
        for _ in range(EPILOGUE_MAX):
            if (stimulus := stimuli.settling(history[-1].node.ledger)) is None:
                break
            history, found = self.extended(history, stimulus)
            if found:
                return history, found
        return history, []

    def _end(self, history, violations):
        self.histories += 1
        given = tuple(each.stimulus for each in history[1:])
        for violation in violations:
            key = violation.rule, frozenset(map(type, given))
            if key not in self.failures or len(given) < len(self.failures[key]):
                self.failures[key] = given
