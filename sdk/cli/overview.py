"""The list of commands in `konik --help`, which fits on one screen."""

from collections.abc import Callable, Iterable
from typing import Any, Final

EVERYDAY: Final = (
    *("new", "dev", "deploy", "worker"),
    *("start", "result", "list", "show", "send", "answer"),
    *("incidents", "rescue", "abort"),
)
"""Each has a line with its summary, in the order in which a new user needs them."""

GROUPS: Final = {
    "Control runs": "pause, resume, terminate, rerun, delete, schedule, limit",
    "Send to runs": "interrupt, request, assign",
    "Repair runs": "set, rewind, fail, bulk",
    "Inspect runs": "queue, variables, events, steps, tail, record, audit",
    "Change code": "migrate, rollback, undeploy, graph, schema",
    "Manage data": "subscription, export, objects, retention, compact",
    "Set up nodes": "init, certs, check, server, administrator, bench, version",
    "Operate nodes": "status, health, member, leader, partition, rebalance",
    "Back up": "backup, backups, restore, recover",
    "Call the API": "get, search, count, call",
}


def write_overview(formatter: Any, names: Iterable[str], summary: Callable[[str], str]) -> None:
    """Writes the installed commands. Those that no group has come from other packages."""
    left = dict.fromkeys(names)

    def take(wanted: Iterable[str]) -> list[str]:
        found = [name for name in wanted if name in left]
        for name in found:
            del left[name]
        return found

    with formatter.section("Everyday commands"):
        formatter.write_dl([(name, summary(name)) for name in take(EVERYDAY)])
    rows = [(title, take(group.split(", "))) for title, group in GROUPS.items()]
    with formatter.section("More commands"):
        formatter.write_dl([(title, ", ".join(found)) for title, found in [*rows, ("Other", list(left))] if found])
