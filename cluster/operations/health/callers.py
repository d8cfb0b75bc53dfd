"""Warns before TLS refuses the certificate of a caller. Afterwards no node learns its name.

A gateway tells its node's replica of partition 0 which certificates are in use. Nothing is stored or replicated.

Health lists the 20 principals whose certificates expire first. A problem ends when the principal has used a renewed
certificate, and has not used the old one for 90 s. It also ends 25 hours after the last use, or when the node restarts.
Listeners with OAuth and intermediate CAs are not watched.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from konik.api.pb.cluster_pb2 import Problem
from konik.api.pb.health_pb2 import CertificateUse
from konik.cluster.operations.health import kinds
from konik.cluster.operations.health.wording import timestamp

USES_MAX: Final = 256
PROBLEMS_MAX: Final = 20

REMEMBERED_MS: Final = 25 * 3_600_000
"""How long a use counts. The warning about a nightly job lasts until its next run."""

REPLACED_MS: Final = 90_000
"""How long a renewed certificate must be unused. Processes share principals, and one may have missed the renewal."""


def merged(uses: Iterable[CertificateUse], now_ms: int) -> list[CertificateUse]:
    """Returns the latest use of each principal's due certificates, and then of its others, up to USES_MAX in all."""
    recent = sorted((each for each in uses if now_ms - each.used_ms < REMEMBERED_MS), key=lambda each: each.used_ms)
    due = {each.principal: each for each in recent if each.is_due}
    others = {each.principal: each for each in recent if not each.is_due}
    for principal in due.keys() & others.keys():
        if due[principal].used_ms < min(others[principal].used_ms, now_ms - REPLACED_MS):
            del due[principal]
    return [
        *sorted(due.values(), key=lambda each: (each.expires_ms, each.principal))[: USES_MAX // 2],
        *sorted(others.values(), key=lambda each: (each.principal not in due, -each.used_ms))[: USES_MAX // 2],
    ]


def problems(uses: Iterable[CertificateUse], now_ms: int) -> Iterator[Problem]:
    """`uses` are those of all nodes, because a caller may show its renewed certificate to another node."""
    for use in merged(uses, now_ms)[:PROBLEMS_MAX]:
        if use.is_untrusted:
            yield kinds.CALLER_UNTRUSTED(
                f"the certificate of the caller {use.principal} is from an authority that `client_ca` no longer has, "
                f"so it cannot connect again; it was last used at {timestamp(use.used_ms)}",
                subject=use.principal,
            )
        elif use.is_due:
            when = f"{'expires' if use.expires_ms > now_ms else 'expired'} at {timestamp(use.expires_ms)}"
            yield kinds.CALLER_CERTIFICATE_EXPIRES(
                f"the certificate of the caller {use.principal} {when}; it was last used at {timestamp(use.used_ms)}",
                subject=use.principal,
            )
