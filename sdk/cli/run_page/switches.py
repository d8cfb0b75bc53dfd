"""The sections about changes from now on: the switches that a run has made, and the one that it has yet to make."""

import shlex

from rich.markup import escape

from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.repairs_pb2 import Finding, StepVariables
from konik.sdk.cli.run_page.page import Page
from konik.sdk.cli.values import moment, shown
from konik.sdk.registration.specs import version_text


def past_switches(page: Page) -> list[str]:
    lines = [escape(line) for step, carried in page.switches for line in _switch(step, carried)]
    count = len(page.history.switches)
    left_out = f" (the latest {len(page.switches)} of {count:,})" if count > len(page.switches) else ""
    return [f"[bold]Switches[/]{left_out}", *lines] if lines else []


def _switch(step: NodeRun, carried: StepVariables) -> list[str]:
    switch = step.switch
    values = {each.name: f" = {shown(each.before)}" for each in carried.variables if each.before.ByteSize()}
    versions = f"from {version_text(switch.old_wf_spec_id)} to {version_text(step.wf_spec_id)}"
    lines = [f"  {moment(step.arrival_time)} {versions}, at `{switch.source}`  {switch.place}"]
    for kind, names in (("kept", switch.kept), ("recomputed", switch.recomputed), ("new", switch.added)):
        lines += [f"    {kind:13}{_named(name)}{values.get(name, '')}" for name in names]
    return lines + [f"    {'dropped':13}{_named(name)}" for name in switch.dropped]


def _named(variable: str) -> str:
    return f"{variable[1:]} (in a helper)" if variable.startswith("%") else variable


def pending_switch(page: Page) -> list[str]:
    if not page.run.HasField("pending_switch"):
        return []
    pending = page.run.pending_switch
    version = version_text(pending.wf_spec_id)
    if not pending.obstacles:
        return [f"It will switch to version {version} at the next round of its loop."]
    return [
        f"It cannot switch to version {version} at present. Each round checks again:",
        *map(_reason, pending.obstacles),
    ]


def _reason(obstacle: Finding) -> str:
    consent = obstacle.consent and f"(--accept {shlex.quote(obstacle.consent)})"
    return escape("  " + "  ".join(filter(None, (obstacle.text, obstacle.place, consent))))
