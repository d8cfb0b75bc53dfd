from datetime import timedelta

import pytest

from konik.testing import Cluster
from tests.requesters import purchases
from tests.security.form_matrix import Calls


class SettlingCalls(Calls):
    """Runs the tasks that each command has made ready."""

    def __init__(self, kit):
        super().__init__(kit.engine)
        self.kit = kit

    def __call__(self, *arguments, **fields):
        answer = super().__call__(*arguments, **fields)
        self.kit.skip(timedelta())
        return answer


@pytest.fixture
def kit():
    return Cluster(purchases.purchase, purchases.payroll, retries=True)


@pytest.fixture
def call(kit):
    purchases.grant(calls := SettlingCalls(kit))
    return calls
