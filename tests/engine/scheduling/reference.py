"""A scheduler that sees all keys at once, and takes all permits of a call in one step.

Several orders of starts are right, so it follows the cluster's choices. It objects to a start that it would not allow,
and to a waiting call that it would start.
"""

from collections import defaultdict
from dataclasses import dataclass, field
from datetime import timedelta
from typing import NamedTuple

ROUNDING = 1e-4


class Terms(NamedTuple):
    cost: int
    priority: int
    share: str


@dataclass(eq=False)
class Call:
    name: str
    needs: dict[tuple[str, str], Terms]
    """By the name of the limit and the key."""
    overtaken_at: set = field(default_factory=set)
    """The keys that a call with other needs has taken, or an operator has changed, while this one waited."""


def period_ms(rate):
    return rate.per // timedelta(milliseconds=1)


class Reference:
    def __init__(self, limits):
        self.declared = {each.name: {"concurrent": each.concurrent, "rate": each.rate} for each in limits}
        self.overrides = defaultdict(dict)
        """By the name of the limit and the key, which is None for all keys."""
        self.now_ms, self.waiting, self.running = 0, [], []
        self.closed_until, self.spent, self.starts = defaultdict(int), defaultdict(float), defaultdict(list)

    def settings(self, key):
        of_limit = self.overrides[key[0], None]
        merged = self.declared[key[0]] | of_limit | self.overrides[key]
        return 0 if of_limit.get("concurrent") == 0 else merged["concurrent"], merged["rate"]

    def override(self, name, key, settings):
        """Without settings, it resets."""
        self.overrides[name, key] = settings and self.overrides[name, key] | settings
        if not settings:
            self.closed_until[name, key or ""] = 0
        for call in self.waiting:
            call.overtaken_at |= {each for each in call.needs if each[0] == name}

    def pass_time(self, ms):
        self.now_ms += ms
        for key, spent in self.spent.items():
            rate = self.settings(key)[1]
            self.spent[key] = max(spent - ms * rate.count / period_ms(rate), 0)

    def is_stopped(self, key):
        return self.settings(key)[0] == 0 or self.closed_until[key] > self.now_ms

    def allows(self, key, cost, kept=()):
        """`kept` has the cost of each permit that a waiting call keeps."""
        concurrent, rate = self.settings(key)
        held = sum(key in each.needs for each in self.running) + len(kept)
        if self.is_stopped(key) or (concurrent is not None and held >= concurrent):
            return False
        if rate is None:
            return True
        if rate.strict:
            recent = sum(taken for at_ms, taken in self.starts[key] if at_ms > self.now_ms - period_ms(rate))
            return recent + sum(kept) + cost <= rate.count
        size = rate.burst or rate.count
        return self.spent[key] + sum(kept) + min(cost, size) <= size + ROUNDING

    def start(self, call, granted_before):
        """No override revokes the permits `granted_before`."""
        for key, terms in call.needs.items():
            assert key in granted_before or self.allows(key, terms.cost), f"beyond a limit: {call} at {key}"
            if self.settings(key)[1] is not None:
                self.spent[key] += terms.cost
                self.starts[key].append((self.now_ms, terms.cost))
        self.waiting.remove(call)
        self.running.append(call)
        for other in self.waiting:
            if other.needs != call.needs:
                other.overtaken_at |= call.needs.keys()

    def check_priority(self, started):
        """Only a call that has lost turns can pass a higher priority, and one with a single limit loses none."""
        if len(started.needs) == 1:
            ((key, terms),) = started.needs.items()
            for other in (each for each in self.waiting if each.needs.keys() == {key}):
                assert other.needs[key].priority <= terms.priority, f"out of order: {started} before {other}"

    def check_waiting(self, keeps, awaits):
        """`keeps` has the keys whose permits each waiting call holds, and `awaits` the key at which it waits."""
        keepers = [each for each in self.waiting if keeps[each.name]]
        for call in keepers:
            key = awaits[call.name]
            assert not self.is_stopped(key), f"keeps a permit at a stopped key: {call}"
            assert sum(awaits[each.name] == key for each in keepers) == 1, f"keeps a permit in a backlog: {call}"
            assert key in call.overtaken_at, f"keeps a permit without need: {call}"

        def is_free(key, call):
            # A cheap call must not pass an expensive one that waits for the same tokens.
            cost = max(each.needs[key].cost for each in self.waiting if each is call or awaits[each.name] == key)
            kept = [each.needs[key].cost for each in keepers if key in keeps[each.name]]
            return key in keeps[call.name] or self.allows(key, cost, kept)

        for call in self.waiting:
            assert not all(is_free(key, call) for key in call.needs), f"blocked beside free permits: {call}"
