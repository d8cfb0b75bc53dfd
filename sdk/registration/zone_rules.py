"""Decides which rules of time zones a workflow's next version gets.

The rules are no part of the fingerprint. A process with another `tzdata` therefore finds its version, and only a deploy
or new code replaces them. As with schedules, earlier data never replaces later data.
"""

import json
from collections import defaultdict
from collections.abc import Mapping
from typing import Any, NamedTuple

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.resources import time_zones
from konik.sdk.resources.modules import ZONES


class Zones(NamedTuple):
    tzdata: str
    """The version of the data, such as "2026a"."""
    rules: Mapping[str, str]
    """By key, each as JSON."""

    @classmethod
    def of(cls, module: str) -> Zones:
        stored: dict[str, Any] = json.loads(module or "{}").get(ZONES, {})
        entries = [(each.pop("keys"), json.dumps(each)) for each in stored.get("rules", ())]
        return cls(stored.get("tzdata", ""), {key: text for keys, text in entries for key in keys})

    def added_to(self, module: str) -> str:
        """Zones with the same rules share an entry."""
        by_rules = defaultdict[str, list[str]](list)
        for key in sorted(self.rules):
            by_rules[self.rules[key]].append(key)
        entries = [{"keys": keys, **json.loads(text)} for text, keys in by_rules.items()]
        document = json.loads(module) | {ZONES: {"tzdata": self.tzdata, "rules": entries}}
        return json.dumps(document, separators=(",", ":"))


def with_latest(module: str, current: WfSpec | None) -> str:
    """Returns the module with the current version's rules, if those are later or the same."""
    given = Zones.of(module)
    if not given.rules or current is None:
        return module
    stored = Zones.of(current.module)
    if stored.tzdata <= given.tzdata and stored.rules != given.rules:
        return module
    has_all = given.rules.keys() >= time_zones.names()  # Later data may have further zones.
    keys = {*given.rules, *(stored.rules if has_all else ())}
    return Zones(stored.tzdata, {key: stored.rules.get(key) or given.rules[key] for key in keys}).added_to(module)


def changed_zones(old: str, new: str) -> list[str]:
    """Returns the keys of the zones for which the module `new` has rules that `old` lacks."""
    before, after = Zones.of(old).rules, Zones.of(new).rules
    return sorted(key for key in after if after[key] != before.get(key))
