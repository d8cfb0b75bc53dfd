"""A run that holds an instance of a plain class migrates, and then behaves like a run of the new code."""

import pytest

from konik.testing import Cluster
from tests.workflows.python import module_of
from tests.workflows.retracing.library import findings, made, paid

OLD = """
from konik.sdk import workflow
from tests.workflows.retracing.library import charge, check, note, paid

class Base:
    fee = 1

class Account(Base):
    def __init__(self, cents, report):
        self.cents = charge(cents)
        self.report = report
        self.lines = []

    def settle(self):
        self.lines.append(paid.wait("key"))
        self.closed = True

    def summary(self):
        return [self.report(str(self.cents + self.fee)), self.lines, self.closed]

@workflow
def flow(cents: int) -> list:
    account = Account(cents, note)
    alias = account
    account.settle()
    return alias.summary()
"""

EDITS = {
    "method": {"self.cents + self.fee": "self.cents - self.fee"},
    "class attribute": {"fee = 1": "fee = 2"},
    "new attribute": {"self.lines = []": "self.lines = []; self.tax = cents * 3", "self.closed]": "self.tax]"},
    "new attribute after the wait": {"self.closed = True": "self.closed = self.reason = 'paid'"},
    "changed attribute": {"self.lines = []": "self.lines = ['opened']"},
    "renamed attribute": {"self.lines": "self.entries"},
    "renamed class": {"Account": "Wallet"},
    "other callback": {"Account(cents, note)": "Account(cents, check)"},
    "removed base": {"class Account(Base):": "class Account:\n    fee = 5\n"},
}


@pytest.mark.parametrize("edit", EDITS)
def test_a_migrated_instance_is_one_of_the_new_code(edit):
    source = OLD
    for before, after in EDITS[edit].items():
        source = source.replace(before, after)
    old = module_of(OLD).flow
    new = module_of(source).flow
    twin_cluster = Cluster(new)
    twin = twin_cluster.start(new, 7)
    twin_cluster.send(paid, "key", 3)

    cluster = Cluster(old)
    run = cluster.start(old, 7)
    cluster.deploy(new)
    assert findings(run.migrate()) == []
    cluster.send(paid, "key", 3)

    assert run.result == twin.result
    assert made(cluster) == made(twin_cluster)
