"""An object of the module is one object in a run, however often the workflow names it."""

import textwrap
from datetime import timedelta

import pytest

from konik.api.programs import tree
from konik.sdk import WorkflowSyntaxError
from konik.testing import Cluster
from tests.samples import sample
from tests.workflows.python import both_outcomes, module_of

MODULE = """
import copy
from collections import defaultdict
from dataclasses import dataclass, field, replace
from typing import Any, ClassVar, NamedTuple
import attrs, pydantic
from konik.api.programs import tree
from konik.sdk import parallel, task, workflow

@dataclass(frozen=True)
class Tier:
    name: str

@dataclass(eq=False)
class Carrier:
    name: str

@attrs.define(eq=False)
class Depot:
    name: str

GOLD, BASIC, TWIN = Tier("gold"), Tier("basic"), Tier("gold")
POST, COURIER, NORTH = Carrier("post"), Carrier("courier"), Depot("north")
TIERS, BY_NAME, RATES = [GOLD, BASIC], {{"gold": GOLD, "basic": BASIC}}, {{POST: 5, COURIER: 20}}
NAMES, PAIR, GROUPS = ["a"], (1, [2]), {{"eu": ["de"], "us": []}}
TWICE = [NAMES, NAMES]

@dataclass
class Account:
    tier: Tier = BASIC
    limit: int = 1
    BEST: ClassVar[Tier] = GOLD

    def is_best(self, other=GOLD):
        return self.tier is other

    @property
    def upgrade(self):
        return GOLD

class Plan(pydantic.BaseModel):
    tier: Tier = BASIC
    names: list[str] = NAMES

class Checked(pydantic.BaseModel):
    tier: Tier
    names: list[str] = []

    @pydantic.model_validator(mode="after")
    def check(self):
        return self

ACCOUNT, PLAN = Account(GOLD), Plan(tier=GOLD)

@task
def is_loyal() -> bool:
    return True

@task
def look_up() -> Tier:
    return GOLD

@task
def choose() -> Carrier:
    return POST

def is_default(tier=BASIC):
    return tier is BASIC

def best():
    return GOLD

def names():
    return NAMES

def after_step(tier=BASIC):
    return is_loyal() and tier is BASIC

@workflow
def flow(name: str, given: list[str]) -> Any:
{}
"""


def source_of(body):
    return MODULE.format(textwrap.indent(body, "    "))


NOTICED = [
    "tier = GOLD if is_loyal() else BASIC\nreturn [tier is GOLD, tier is not BASIC, tier is TWIN]",
    "return [is_default(), is_default(GOLD), after_step(), best() is GOLD, GOLD is GOLD]",
    "tier = GOLD\nis_loyal()\nreturn [tier is GOLD, Tier('gold') is GOLD, copy.copy(GOLD) is GOLD]",
    "return [BY_NAME[name] is GOLD, BY_NAME.get(name) is TIERS[0], [each is BASIC for each in TIERS]]",
    "return [max(TIERS, key=lambda each: each.name) is GOLD, sorted(TIERS, key=lambda each: each.name)[0] is BASIC]",
    "kept = {name: [GOLD]}\nis_loyal()\nreturn kept[name][0] is GOLD",
    "return [Account().tier is BASIC, Account(GOLD).is_best(), Account().upgrade is GOLD, Account().BEST is GOLD]",
    "account = ACCOUNT\nreturn [account.tier is GOLD, replace(account, limit=2).tier is GOLD]",
    "plan = PLAN\nreturn [Plan().tier is BASIC, Plan().names is NAMES, plan.tier is GOLD, plan.names is PLAN.names]",
    "both = [Checked(tier=GOLD, names=['a']) for _ in 'ab']\nreturn [both[0] is both[1], both[0].tier is GOLD]",
    "one, pair = NAMES, PAIR\nreturn [one is NAMES, list(one) is NAMES, given is NAMES, pair is PAIR]",
    "one, other = TWICE\nreturn one is other",
    "tiers = defaultdict(lambda: GOLD)\nis_loyal()\nreturn tiers[name] is GOLD",
    "return [is_loyal() and each is GOLD for each in parallel(TIERS)]",
    # Classes that compare by identity
    "carrier = COURIER if is_loyal() else POST\nreturn [carrier == COURIER, carrier != POST, carrier in (COURIER,)]",
    "carrier = COURIER if is_loyal() else POST\nreturn [RATES[carrier], [POST, COURIER].index(carrier)]",
    "seen = {POST, NORTH}\nis_loyal()\nseen.add(POST)\nreturn [len(seen), NORTH in seen, Carrier('post') in seen]",
    "return [Account(POST) == Account(POST), (NORTH,) == (NORTH,)]",
]

REFUSED_CHANGES = [
    "mine = NAMES if is_loyal() else []\nmine.append(name)\nreturn [NAMES, NAMES[-1], TWICE]",
    "GROUPS.get('us').append(name)\nis_loyal()\nreturn 'some' if GROUPS['us'] else 'none'",
    "account = None or ACCOUNT\naccount.limit += 1\nreturn ACCOUNT.limit",
    "group = GROUPS.get(name) or []\ngroup.append(name)",
]

CHECKED_CHANGES = [
    "names().clear()\nif NAMES:\n  return 'some'\nreturn 'none'",
    "for each in GROUPS.values():\n  each += [name]\nreturn GROUPS",
    "mine = names()\nmine[0], given[0] = 'b', 'c'\nreturn NAMES[0]",
    "for account in [Account(), ACCOUNT]:\n  account.limit += 1",
    "mine = {'groups': GROUPS}\nif mine['groups'].setdefault(name, []):\n  pass",
    "mine = {'a': NAMES}\nmine.setdefault('a', []).append(name)",
    "lists = [[], NAMES]\nlists[1].append(name)\nreturn NAMES",
]


@pytest.mark.parametrize("body", sample(NOTICED, every=3))
def test_each_mention_gives_the_same_object(body):
    found, expected = both_outcomes(source_of(body), "'gold', ['a']")
    assert found == expected and isinstance(expected[0], list | dict | int | str) and "Error" not in str(expected[0])


@pytest.mark.parametrize("body", REFUSED_CHANGES)
def test_a_change_through_an_alias_is_refused(body):
    with pytest.raises(WorkflowSyntaxError, match="this changes a global object"):
        module_of(source_of(body)).flow.compile()


@pytest.mark.parametrize("body", sample(CHECKED_CHANGES, every=2))
def test_a_change_raises_if_the_run_finds_an_object_of_the_module(body):
    (found, _), _ = both_outcomes(source_of(body), "'gold', ['a']")
    assert found == "Unsupported"


@pytest.mark.parametrize(
    "body",
    [
        "mine = NAMES\nmine = list(mine)\nmine.append(name)\nreturn mine",
        "lists = [given, NAMES]\nlists[0].append(name)\nreturn lists",
        "for each in [given, NAMES][:1]:\n  each += [name]\nreturn given",
        "mine = copy.deepcopy(GROUPS)\nmine['us'].append(name)\nreturn [mine, GROUPS]",
    ],
)
def test_a_change_of_an_equal_object_of_the_run_is_made(body):
    found, expected = both_outcomes(source_of(body), "'gold', ['a']")
    assert found == expected and isinstance(found[0], list)


@pytest.mark.parametrize(
    "body",
    [
        "return [name in NAMES, BY_NAME[name].name, BY_NAME.get(name) is None, BY_NAME[name] == GOLD]",
        "mine = list(NAMES)\nmine.append(name)\ngiven.extend(GROUPS['eu'])\nreturn mine",
        "carrier = COURIER if is_loyal() else POST\nreturn carrier.name",
        "total = 0\nfor group in GROUPS.values():\n  total += len(group)\nreturn total",
        "account = Account(GOLD)\naccount.limit = 2\nreturn account is account",
    ],
)
def test_a_workflow_that_cannot_tell_copies_apart_shares_no_constant(body):
    assert tree.SharedConstant.__struct_config__.tag not in str(module_of(source_of(body)).flow.compile())


@pytest.mark.parametrize(
    ("body", "advice"),
    [
        ("return look_up() is GOLD", "Compare with =="),
        ("tier = look_up()\nreturn is_default(tier)", "Compare with =="),
        ("return choose() == POST", "Compare a field"),
        ("return RATES[choose()]", "Compare a field"),
        ("carrier = choose()\nreturn carrier in (POST, COURIER)", "Compare a field"),
    ],
)
def test_the_identity_of_a_value_from_a_step_is_refused(body, advice):
    with pytest.raises(WorkflowSyntaxError, match=f"is a copy, so it is never the module's object. {advice}"):
        module_of(source_of(body)).flow.compile()


def test_a_property_of_a_constant_that_reads_the_clock_is_called_by_the_run():
    module = module_of("""
        from dataclasses import dataclass
        from datetime import UTC, datetime, timedelta
        from konik.sdk import sleep, workflow

        @dataclass
        class Terms:
            days: int

            @property
            def due(self):
                return datetime.now(UTC).date() + timedelta(self.days)

        TERMS = Terms(30)

        @workflow
        def flow() -> int:
            before = TERMS.due
            sleep(timedelta(days=3))
            return (TERMS.due - before).days
    """)
    cluster = Cluster(module.flow)
    run = cluster.start(module.flow)
    cluster.skip(timedelta(days=3))
    assert run.result == 3
