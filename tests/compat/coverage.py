"""Which tests cover which section of LittleHorse's specification."""

from tests.compat.catalogue import scenarios
from tests.compat.sections import SECTIONS

WORKER = ("tests/unit/sdk/worker/test_worker.py",)
CLIENT = ("tests/unit/sdk/client/test_async_client.py",)
VALUES = ("tests/unit/sdk/values/test_conversion.py",)
WORKFLOW = ("tests/unit/sdk/builder/test_published_sdk.py",)
STATIC = ("tests/unit/statemachine/values/static/test_inference.py",)
TYPES = ("tests/unit/statemachine/values/test_types.py",)
ACCESS = ("tests/unit/statemachine/security/test_access.py",)
LISTENERS = ("tests/unit/server/test_listeners.py",)
LHCTL = ("tests/processes/test_lhctl_and_dashboard.py",)
PRINCIPALS = ("tests/engine/test_principals.py",)
PERMISSIONS = ("tests/unit/statemachine/test_permissions.py",)
METRICS = ("tests/engine/test_metrics.py",)

ELSEWHERE: dict[str, tuple[str, ...]] = {
    "execution 1.1": ("tests/engine/test_consequences.py",),
    "execution 1.2": ("tests/engine/test_sleep.py",),
    "execution 4.1": ("tests/engine/test_control_flow.py",),
    "values 1.2": TYPES,
    "values 1.3": TYPES,
    "values 3": TYPES,
    "values 5.1": STATIC,
    "values 5.2": STATIC,
    "values 8.1": STATIC,
    "values 8.3": STATIC,
    "values 9.2": STATIC,
    "values 16": VALUES,
    "metadata 1.4": PERMISSIONS,
    "metadata 7.4": ("tests/unit/statemachine/plan/test_threads.py",),
    "metadata 7.5": ("tests/unit/statemachine/plan/checks/test_edges.py",),
    "metadata 7.12": ("tests/unit/statemachine/plan/test_garbage.py",),
    "metadata 8.1": STATIC,
    "metadata 8.7": ("tests/unit/statemachine/plan/test_threads.py",),
    "metadata 12": ("tests/unit/statemachine/commands/definitions/test_wf_specs.py",),
    "tasks-and-events 1.2": ("tests/engine/test_task_worker_groups.py",),
    "tasks-and-events 2.1": ("tests/unit/server/grpc/test_poll_stream.py",),
    "tasks-and-events 4.3": ("tests/engine/test_tasks.py",),
    "tasks-and-events 15.2": ("tests/engine/test_schedules.py",),
    "tasks-and-events 16": ("tests/engine/test_sleep.py", "tests/engine/test_user_tasks.py"),
    "tasks-and-events 17": (
        "tests/engine/test_task_worker_groups.py",
        "tests/processes/test_bad_input.py",
        "tests/unit/cluster/callers/test_proposer.py",
        "tests/unit/cluster/replica/test_frontend.py",
        "tests/unit/statemachine/plan/test_nodes.py",
        "tests/unit/statemachine/queries/shared/test_masks.py",
    ),
    "tasks-and-events 18": ("tests/engine/test_consequences.py",),
    "tasks-and-events 20": PERMISSIONS,
    "queries-and-admin 1.4": ("tests/unit/statemachine/queries/shared/test_pagination.py",),
    "queries-and-admin 3.1.2": ("tests/unit/statemachine/queries/test_search_wf_run.py",),
    "queries-and-admin 3.5": ("tests/unit/statemachine/queries/test_reading.py",),
    "queries-and-admin 8.1": ("tests/unit/server/grpc/test_unary.py",),
    "queries-and-admin 8.2": ACCESS,
    "queries-and-admin 8.3": ACCESS,
    "queries-and-admin 8.4": ACCESS,
    "queries-and-admin 8.5": ("tests/unit/server/grpc/test_unary.py",),
    "queries-and-admin 9.3": PRINCIPALS,
    "queries-and-admin 9.4": PRINCIPALS,
    "queries-and-admin 9.5": PRINCIPALS,
    "queries-and-admin 10": (*PERMISSIONS, "tests/engine/test_every_rpc.py"),
    "queries-and-admin 11": ("tests/processes/test_listeners.py",),
    "queries-and-admin 11.1": (*LISTENERS, "tests/engine/test_task_worker_groups.py"),
    "queries-and-admin 11.2": ("tests/processes/test_tls.py",),
    "queries-and-admin 12": (*LISTENERS, "tests/processes/test_tokens.py"),
    "queries-and-admin 13.1": ("tests/engine/test_quotas.py",),
    "queries-and-admin 13.2": ("tests/unit/cluster/replica/test_frontend.py",),
    "queries-and-admin 13.3": ("tests/unit/cluster/callers/test_quotas.py",),
    "queries-and-admin 13.4": ("tests/processes/test_quotas.py",),
    "queries-and-admin 15.1": METRICS,
    "queries-and-admin 15.2": METRICS,
    "queries-and-admin 15.3": METRICS,
    "queries-and-admin 15.4": METRICS,
    "queries-and-admin 15.5": METRICS,
    "queries-and-admin 17": ("tests/integrations/export/test_kafka.py",),
    "queries-and-admin 18": ("tests/unit/statemachine/queries/test_reading.py",),
    "queries-and-admin 19": ("tests/unit/server/http/test_server.py",),
    "queries-and-admin 20": ("tests/unit/server/telemetry/test_metrics.py",),
    "queries-and-admin 21": ("tests/unit/cluster/config/test_config.py",),
    "queries-and-admin 22": ("tests/processes/test_bad_input.py",),
    "clients 1.1": ("tests/unit/sdk/client/test_environment.py", "tests/processes/test_other_languages.py"),
    "clients 1.2": (*CLIENT, "tests/processes/test_client_troubles.py"),
    "clients 1.3": ("tests/unit/server/test_keepalive.py",),
    "clients 1.4": ("tests/processes/test_fail_over.py",),
    "clients 1.5": (*CLIENT, "tests/processes/test_quotas.py"),
    "clients 1.6": ("tests/unit/sdk/test_ids.py",),
    "clients 1.7": ("tests/contract/test_contract.py", "tests/unit/server/grpc/test_unary.py"),
    "clients 2.1": WORKER,
    "clients 2.3": WORKER,
    "clients 2.6": WORKER,
    "clients 2.8": WORKER,
    "clients 3.1": VALUES,
    "clients 3.2": VALUES,
    "clients 3.4": ("tests/unit/statemachine/queries/shared/test_masks.py", "tests/processes/test_published_client.py"),
    "clients 4.1": WORKFLOW,
    "clients 4.2": WORKFLOW,
    "clients 4.3": WORKFLOW,
    "clients 4.4": WORKFLOW,
    "clients 4.5": WORKFLOW,
    "clients 4.6": WORKFLOW,
    "clients 5.1": LHCTL,
    "clients 5.3": LHCTL,
    "clients 6.2": LHCTL,
    "clients 6.3": LHCTL,
    "clients 8.1.42": ("tests/processes/test_published_client.py",),
    "clients 8.2": ("tests/processes/test_published_client.py",),
    "clients 10": CLIENT,
}
"""Sections that tests outside the scenarios cover."""

CLIENT_ONLY = {
    "clients 5.2": "`lhctl` converts its arguments itself, and sends what any client sends.",
    "clients 6.1": "These are the dashboard's own settings.",
    "clients 7.2": "LittleHorse has no test kit for Python.",
}
"""Sections that require nothing of a server, with the reason."""


def uncovered() -> list[str]:
    """The sections that have no test and no subsections."""
    covered = {section for scenario in scenarios() for section in scenario.shows} | {*ELSEWHERE, *CLIENT_ONLY}
    return [
        title
        for chapter, (_, sections) in SECTIONS.items()
        for number, title in sections.items()
        if f"{chapter} {number}" not in covered and not any(other.startswith(f"{number}.") for other in sections)
    ]
