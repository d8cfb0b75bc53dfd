"""Health warns of the certificates of callers, until they are renewed."""

import asyncio

import pytest

from konik.api.pb.health_pb2 import CertificateUse
from konik.cluster.operations.health import callers
from konik.server.auth.certificate_uses import CertificateUses
from tests.security.forgery import Certificate
from tests.unit.cluster.operations.surveys import DAY_MS, NOW_MS


def use(ago_s, principal="billing", *, is_due=True, days=1):
    expires_ms, used_ms = NOW_MS + days * DAY_MS, NOW_MS - 1000 * ago_s
    return CertificateUse(principal=principal, expires_ms=expires_ms, used_ms=used_ms, is_due=is_due)


@pytest.mark.parametrize(
    ("uses", "is_listed"),
    [
        pytest.param([use(0), use(5)], True, id="at two nodes"),
        pytest.param([use(86_400)], True, id="a nightly job"),
        pytest.param([use(2 * 86_400)], False, id="retired"),
        pytest.param([use(100), use(0, is_due=False)], False, id="renewed"),
        pytest.param([use(30), use(0, is_due=False)], True, id="one of two processes has renewed"),
        pytest.param([use(100), use(200, is_due=False)], True, id="used after the renewed one"),
        pytest.param([use(100), use(0, "shop", is_due=False)], True, id="another principal has renewed"),
    ],
)
def test_a_certificate_is_listed_while_it_is_in_use(uses, is_listed):
    assert [each.subject for each in callers.problems(uses, NOW_MS)] == ["billing"] * is_listed


def test_of_many_callers_the_most_urgent_are_kept():
    kept = callers.merged((use(0, str(n), is_due=n < 500, days=n) for n in reversed(range(1000))), NOW_MS)
    assert len(kept) == callers.USES_MAX
    assert [int(each.subject) for each in callers.problems(kept, NOW_MS)] == list(range(callers.PROBLEMS_MAX))


@pytest.mark.asyncio
@pytest.mark.parametrize(
    ("age_h", "left_h", "is_due"), [(8000, 330, True), (8000, 340, False), (16, 8, False), (19, 5, True)]
)
async def test_a_certificate_is_due_in_its_last_two_weeks_and_quarter(age_h, left_h, is_due):
    uses = CertificateUses((announced := asyncio.Queue()).put)
    pem = Certificate("billing", from_hours=-age_h, to_hours=left_h).chain
    for each in pem, pem, b"unreadable":
        uses.on_use("billing", each)
    running = asyncio.create_task(uses.run())
    assert [each.is_due for each in await announced.get()] == [is_due]
    running.cancel()
