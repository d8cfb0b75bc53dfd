"""Writes the Grafana dashboards of the chart: what they show stands here in a few words for each panel.

usage: python scripts/dashboards.py [DIRECTORY]
"""

import json
import sys
from pathlib import Path
from typing import Any, NamedTuple

DIRECTORY = Path(__file__).parents[1] / "deploy" / "helm" / "konik" / "monitoring"
WIDTH, HEIGHT, ROW = 8, 7, 24
"""Of a panel, and of the whole page; in the units of Grafana's grid."""

OURS = 'job=~"$job"'
SUBSCRIPTION = "{{tenant}}/{{subscription}}"
REPLICA = "{{node}} {{partition}}"
"""The legend of one replica's line. A cluster with one partition lacks the second label."""


class Panel(NamedTuple):
    """A title, a unit of Grafana, and queries by what their lines are called."""

    title: str
    unit: str
    queries: dict[str, str]
    about: str = ""


def rate(metric: str, matching: str = "") -> str:
    return f"rate({now(metric, matching)}[$__rate_interval])"


def now(metric: str, matching: str = "") -> str:
    return f"konik_{metric}{{{OURS}{matching and ', ' + matching}}}"


def total(by: str, query: str) -> str:
    """Adds up the partitions. Every replica of a partition reports the same objects, so only one of them counts."""
    return f"sum by ({by}) (max by (partition, {by}) ({query}))"


def backlog(combine: str, by: str, metric: str, matching: str = "") -> str:
    """Combines the partitions, each as its most current replica reports it."""
    latest = f"topk by (job, partition) (1, {now('applied_index')})"
    return f"{combine} by ({by}) ({now(metric, matching)} and on (job, partition, node) {latest})"


def quantile(share: float, metric: str, by: str = "", matching: str = "") -> str:
    return f"histogram_quantile({share}, sum by (le{by and ', ' + by}) ({rate(metric + '_bucket', matching)}))"


ANSWERED_AT_ONCE = 'method!~"PollTask|Work|Await.*|Backup|Audit"'
"""The others are open for as long as their callers want."""
FAILED = 'status!~"OK|CANCELLED"'
RUNS = 'change=~"started|running_to_.*"'
ATTEMPTS = 'change=~"taskattempt_running_to_.*"'
QUEUE = "{{tenant}}/{{task_def}} in {{queue}}"


def of_queues(combine: str, metric: str) -> str:
    return backlog(combine, "tenant, task_def, queue", f"queue_{metric}")


OVERVIEW = [
    Panel("Who leads", "none", {REPLICA: f"{now('role')} == 2"}, "A partition without a leader serves no calls."),
    Panel("Members in reach", "none", {f"of {REPLICA}": now("members_in_reach")}),
    Panel(
        "Disk that is free",
        "percentunit",
        {"{{node}}": f"min by (node) ({now('disk_free_bytes')} / {now('disk_bytes')})"},
    ),
    Panel(
        "WfRuns per second, by how they change",
        "ops",
        {"{{change}}": total("change", rate("status_changes_total", RUNS))},
    ),
    Panel(
        "Attempts of tasks per second, by how they end",
        "ops",
        {"{{change}}": total("change", rate("status_changes_total", ATTEMPTS))},
    ),
    Panel(
        "Calls in each queue, by state",
        "none",
        {
            f"{QUEUE}: {state}": f"topk(5, {of_queues('sum', f'{state}_calls')})"
            for state in ("queued", "limited", "running", "retrying", "delayed")
        },
        "Queued calls rise when workers are too few, too slow, or gone.",
    ),
    Panel("Workers of each queue", "none", {QUEUE: f"bottomk(10, {of_queues('max', 'workers')})"}),
    Panel(
        "Time until a queue's backlog is gone",
        "s",
        {
            QUEUE: f"({of_queues('sum', 'queued_calls')} + {of_queues('sum', 'limited_calls')})"
            f" / clamp_min(-{of_queues('sum', 'growth_per_second')}, 0)"
        },
        "At the present rate. A backlog that does not shrink has no line.",
    ),
    Panel(
        "Calls and blocks that wait for a limit",
        "none",
        {"{{tenant}}/{{limit}}": f"topk(10, {backlog('sum', 'tenant, limit', 'limit_waiters')})"},
        "More workers do not help here. `konik limit show` lists the holders.",
    ),
    Panel(
        "Longest wait for a worker, a limit or a subscription's reader",
        "s",
        {QUEUE: "time() - " + of_queues("min", "oldest_call_timestamp_seconds")}
        | {
            "{{tenant}}/{{" + of + "}}": "time() - "
            + backlog("min", f"tenant, {of}", f"oldest_{name}_timestamp_seconds")
            for of, name in (
                ("limit", "limit_waiter"),
                ("subscription", "waiting_change"),
            )
        },
    ),
    Panel(
        "Changes that wait for a reader",
        "none",
        {SUBSCRIPTION: backlog("sum", "tenant, subscription", "changes_waiting")},
    ),
    Panel(
        "How full subscriptions are",
        "percentunit",
        {SUBSCRIPTION: backlog("max", "tenant, subscription", "subscription_fill_ratio")},
        "In the fullest partition. A full subscription drops its oldest changes.",
    ),
    Panel(
        "Subscriptions with a gap",
        "none",
        {SUBSCRIPTION: backlog("max", "tenant, subscription", "subscription_gap")},
        "1 from a drop of changes until a reader acknowledges it.",
    ),
    Panel(
        "Runs in incidents",
        "none",
        {"{{tenant}}/{{wf_spec}} {{state}}": f"topk(10, {backlog('sum', 'tenant, wf_spec, state', 'incident_runs')})"},
        "`konik incidents list` has their steps and errors.",
    ),
    Panel(
        "Runs that hold a failure",
        "none",
        {"{{tenant}}/{{wf_spec}}": backlog("sum", "tenant, wf_spec", "incident_runs", 'state="held"')},
        "They fail unless they are rescued before their hold ends.",
    ),
    Panel(
        "Workflows near a limit",
        "percentunit",
        {
            "{{tenant}}/{{wf_spec}} {{resource}}": (
                'max by (tenant, wf_spec, resource) (konik_workflow_usage_ratio{job=~"$job"})'
            )
        },
        "Runs that have used more than half of their fuel, or of a value's size.",
    ),
    Panel(
        "Open forms",
        "none",
        {"{{tenant}}/{{form}}": f"topk(10, {backlog('sum', 'tenant, form', 'open_forms')})"},
        "`konik form list` has the most urgent ones.",
    ),
    Panel(
        "Age of the oldest open form",
        "s",
        {"{{tenant}}/{{form}}": "time() - " + backlog("min", "tenant, form", "oldest_open_form_timestamp_seconds")},
    ),
    Panel("Calls per second", "ops", {"{{method}}": f"topk(10, sum by (method) ({rate('rpcs_total')}))"}),
    Panel(
        "Calls per second that were refused or failed",
        "ops",
        {"{{method}} {{status}}": f"sum by (method, status) ({rate('rpcs_total', FAILED)}) > 0"},
    ),
    Panel(
        "How long calls take (p99)",
        "s",
        {"{{method}}": f"topk(10, {quantile(0.99, 'rpc_seconds', 'method', ANSWERED_AT_ONCE)})"},
    ),
    Panel(
        "Files: requests to the object store, and refused uploads",
        "ops",
        {
            "{{operation}} {{outcome}}": f"sum by (operation, outcome) ({rate('object_store_requests_total')})",
            "refused: {{reason}}": f"sum by (reason) ({rate('uploads_refused_total')})",
        },
    ),
    Panel(
        "Since the last backup",
        "s",
        {
            "backup": f"time() - max({now('last_backup_timestamp_seconds')})",
            "{{destination}} {{kind}}": (
                f"time() - max by (destination, kind) ({now('backup_restorable_timestamp_seconds')} > 0)"
            ),
        },
    ),
    Panel(
        "Until certificates end",
        "s",
        {"{{file}}": f"min by (file) ({now('certificate_expires_timestamp_seconds')}) - time()"},
    ),
    Panel("Defects that commands have met", "none", {REPLICA: now("defects_total")}),
    Panel(
        "CPU of each replica, in cores",
        "none",
        {REPLICA: rate("cpu_seconds_total")},
        "A replica applies its log on one core. Split a partition whose leader stays close to 1.",
    ),
    Panel(
        "Messages that wait for other partitions",
        "none",
        {
            "from partition {{partition}}": f"max by (partition) ({now('outbox_messages')})",
            "definitions": f"max({now('definition_updates_waiting')})",
        },
        "Rises while the receiving partition has no leader, or is overloaded.",
    ),
    Panel("Replicas that answer", "percentunit", {"{{node}}": f"avg by (node) ({now('replica_up')})"}),
    Panel(
        "Phase of the running split",
        "none",
        {"phase": f"max({now('split_phase')})"},
        "0 no split is running, 1 preparing, 2 starting, 3 cleaning.",
    ),
]

INTERNALS = [
    Panel("Commands per second", "ops", {REPLICA: rate("commands_applied_total")}),
    Panel(
        "Commands and timers per second, by path",
        "ops",
        {"{{method}} {{path}} {{reason}}": f"topk(10, {total('method, path, reason', rate('apply_paths_total'))})"},
        "Both paths give the same results. The straight one needs less CPU.",
    ),
    Panel(
        "From the proposal of an entry to its being applied",
        "s",
        {"p50": quantile(0.5, "commit_seconds"), "p99": quantile(0.99, "commit_seconds")},
    ),
    Panel(
        "Commands in an entry",
        "none",
        {"p50": quantile(0.5, "entry_commands"), "p99": quantile(0.99, "entry_commands")},
    ),
    Panel("Writing and syncing the log (p99)", "s", {REPLICA: quantile(0.99, "sync_seconds", "node, partition")}),
    Panel("Applying an entry (p99)", "s", {REPLICA: quantile(0.99, "apply_seconds", "node, partition")}),
    Panel("Terms", "none", {REPLICA: now("term")}, "Each step is an election."),
    Panel("Entries that are committed and not applied", "none", {REPLICA: now("apply_backlog")}),
    Panel(
        "What waits",
        "none",
        {
            f"{REPLICA} commands": now("commands_waiting"),
            f"{REPLICA} for the next entry": now("leader_queue"),
            f"{REPLICA} queries": now("reads_waiting"),
        },
    ),
    Panel(
        "Workers' streams, and tasks that they wait for",
        "none",
        {f"{REPLICA} streams": now("poll_streams"), f"{REPLICA} tasks": now("polls_waiting")},
    ),
    Panel("Log", "bytes", {REPLICA: now("log_bytes")}, "Cut after each checkpoint."),
    Panel("Log on disk", "bytes", {REPLICA: now("log_tail_bytes")}),
    Panel("Age of the log on disk", "s", {REPLICA: now("log_tail_seconds")}, "A longer absence needs a snapshot."),
    Panel("Stalled writes", "s", {REPLICA: now("writes_stalled_seconds")}),
    Panel("Changes in memory", "bytes", {REPLICA: now("overlay_bytes")}, "Written by the next checkpoint."),
    Panel("State on disk", "bytes", {REPLICA: now("state_used_bytes")}),
    Panel(
        "Progress of state transfers",
        "percentunit",
        {REPLICA + " {{purpose}} {{phase}} {{peer}}": f"{now('transfer_done_bytes')} / {now('transfer_size_bytes')}"},
    ),
    Panel(
        "State transfers that have ended",
        "short",
        {REPLICA + " {{purpose}} {{phase}} {{outcome}}": now("transfers_total")},
    ),
    Panel("Age of the last checkpoint", "s", {REPLICA: now("checkpoint_behind_seconds")}),
    Panel("How long the last checkpoint took", "s", {REPLICA: now("checkpoint_seconds")}),
    Panel(
        "Commands that were passed on, or sent again",
        "ops",
        {f"{REPLICA} passed on": rate("forwarded_commands_total"), f"{REPLICA} again": rate("resent_commands_total")},
    ),
]

DASHBOARDS = {"overview": ("Konik", OVERVIEW), "internals": ("Konik, internals", INTERNALS)}


def dashboard(name: str) -> dict[str, Any]:
    """As Grafana reads it."""
    title, panels = DASHBOARDS[name]
    return {
        "uid": f"konik-{name}",
        "title": title,
        "tags": ["konik"],
        "schemaVersion": 39,
        "time": {"from": "now-1h", "to": "now"},
        "refresh": "10s",
        "templating": {
            "list": [
                {"name": "datasource", "type": "datasource", "query": "prometheus", "label": "Source"},
                {
                    "name": "job",
                    "type": "query",
                    "label": "Cluster",
                    "datasource": {"type": "prometheus", "uid": "${datasource}"},
                    "query": "label_values(konik_term, job)",
                    "refresh": 2,
                    "includeAll": True,
                    "allValue": ".+",
                },
            ]
        },
        "panels": [_panel(number, panel) for number, panel in enumerate(panels)],
    }


def _panel(number: int, panel: Panel) -> dict[str, Any]:
    x, y = number * WIDTH % ROW, number * WIDTH // ROW * HEIGHT
    return {
        "id": number + 1,
        "type": "timeseries",
        "title": panel.title,
        "description": panel.about,
        "datasource": {"type": "prometheus", "uid": "${datasource}"},
        "gridPos": {"x": x, "y": y, "w": WIDTH, "h": HEIGHT},
        "fieldConfig": {"defaults": {"unit": panel.unit, "min": 0}, "overrides": []},
        "targets": [
            {"refId": chr(ord("A") + place), "expr": query, "legendFormat": legend}
            for place, (legend, query) in enumerate(panel.queries.items())
        ],
    }


def text(name: str) -> str:
    return json.dumps(dashboard(name), indent=1) + "\n"


if __name__ == "__main__":
    directory = Path(sys.argv[1]) if len(sys.argv) > 1 else DIRECTORY
    for name in DASHBOARDS:
        (directory / f"{name}.json").write_text(text(name))
