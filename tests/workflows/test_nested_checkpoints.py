"""A retry that skips a checkpoint also skips those inside it. No other part may get their results."""

from itertools import count

import pytest

from konik.sdk import task, task_context, workflow
from konik.testing import Cluster


@task
def charge_twice() -> list[int]: ...


@workflow
def billing() -> list[int]:
    return charge_twice()


@pytest.mark.parametrize("key", [(), ("outer",)])
@pytest.mark.parametrize("crash_after", [1, 2])
def test_a_later_part_does_not_get_the_result_of_a_nested_one(key, crash_after):
    receipts = count(1)

    def charge() -> int:
        return next(receipts)

    def function():
        context, found = task_context(), []
        for arguments in ((*key, lambda: context.checkpoint(charge)), (charge,)):
            found.append(context.checkpoint(*arguments))
            if (context.attempt_number, len(found)) == (0, crash_after):
                raise ConnectionError
        return found

    cluster = Cluster(billing, retries=True)
    cluster.replace(charge_twice, function)
    assert cluster.sync_client().start(billing).result() == [1, 2]
