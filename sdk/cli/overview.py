"""The list of commands in `konik --help`, which fits on one screen."""

from collections.abc import Iterable
from typing import Any, Final

EVERYDAY: Final = {
    "new": "Create a project with a workflow and its tests.",
    "dev": "Run a cluster on this machine, for development.",
    "deploy": "Show what changes in workflows and tasks, and make the new code current.",
    "worker": "Run the tasks of modules and their workflows, until Ctrl-C.",
    "start": "Start a run of a workflow or a task, and print its id.",
    "result": "Wait for a run to finish, and print its result.",
    "list": "List runs, the latest first.",
    "show": "Show a run's steps, why it waits or failed, and what to do next.",
    "send": "Send an event to the runs that wait for its key, now or later.",
    "answer": "Answer a form that a run waits for.",
    "incidents": "Show failed, held, retrying and stuck runs, and those without a worker, grouped by error.",
    "rescue": "Repeat the failed step of a held or failed run, and continue.",
    "abort": "End a run after its `finally` blocks and compensations.",
}
"""In the order in which a new user needs them. Each repeats its command's first sentence, so that none is imported."""

GROUPS: Final = {
    "Control runs": "pause, resume, terminate, rerun, delete, schedule, limit",
    "Send to runs": "interrupt, request, webhook, form, assign",
    "Repair runs": "set, rewind, fail, bulk",
    "Inspect runs": "find, queue, variables, events, steps, tail, record, audit",
    "Change code": "migrate, rollback, undeploy, adopt, graph, schema",
    "Manage data": "subscription, export, objects, retention, compact, erase",
    "Set up nodes": "init, certs, check, server, administrator, role, bench, version",
    "Operate nodes": "status, health, member, leader, partition, rebalance",
    "Back up": "backup, backups, restore, recover",
    "Call the API": "get, search, count, call",
}


def write_overview(formatter: Any, names: Iterable[str]) -> None:
    """Writes the installed commands. Those that no group has come from other packages."""
    left = dict.fromkeys(names)

    def take(wanted: Iterable[str]) -> list[str]:
        found = [name for name in wanted if name in left]
        for name in found:
            del left[name]
        return found

    with formatter.section("Everyday commands"):
        formatter.write_dl([(name, EVERYDAY[name]) for name in take(EVERYDAY)])
    rows = [(title, take(group.split(", "))) for title, group in GROUPS.items()]
    with formatter.section("More commands"):
        formatter.write_dl([(title, ", ".join(found)) for title, found in [*rows, ("Other", list(left))] if found])
