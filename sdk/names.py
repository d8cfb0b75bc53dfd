"""Converts Python names to the names of definitions in the cluster."""

import re
import sys
from collections.abc import Callable

from konik.sdk.lazy_imports import imported

PREFIX = "KONIK_PREFIX"

TASK_PREFIX = "task:"
"""A task that is started by itself is a run of the workflow with this prefix and the task's name."""

TASK_OPTIONS = "%options"
"""The input of such a run that holds the options of its start."""

ANONYMOUS = "anonymous"
"""The name of a caller that is not authenticated."""


def dashed(name: str) -> str:
    """Converts `OutOfStock`, `out_of_stock` or `_out_of_stock` to `out-of-stock`."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "-", name).replace("_", "-").strip("-").lower()


def prefixed(function: Callable[..., object], name: str) -> str:
    """Puts the `KONIK_PREFIX` of the function's module, or else of the nearest package above it, before the name."""
    module = function.__module__ or ""
    prefix = getattr(function, "__globals__", {}).get(PREFIX) if module not in sys.modules else None
    while module and prefix is None:
        prefix, module = getattr(sys.modules.get(module), "__dict__", {}).get(PREFIX), module.rpartition(".")[0]
    return f"{prefix}-{name}" if (prefix := imported(prefix)) else name


def is_a_name(text: str) -> bool:
    """Whether the cluster accepts the string as the name of a task or a workflow."""
    return re.fullmatch(r"[A-Za-z0-9]([-A-Za-z0-9]*[A-Za-z0-9])?", text) is not None


_NODE_NAME = re.compile(r"\d+-(?:(.*)-)?([A-Z_]+)")
_STEP_KINDS = {
    "NOP": "the workflow's code",
    "ENTRYPOINT": "start",
    "EXIT": "end",
    "SLEEP": "sleep",
    "WAIT_FOR_CONDITION": "wait until",
    "WAIT_FOR_THREADS": "wait for threads",
}


def step_label(node_name: str) -> str:
    """Names a graph node as the workflow's author would: `charge` for `4-charge-TASK`."""
    if (parts := _NODE_NAME.fullmatch(node_name)) is None:
        return node_name
    label, kind = parts[1] or "", parts[2]
    if kind == "RUN_CHILD_WF":
        return f"start {label.removeprefix('run-')}"
    if kind == "THROW_EVENT":
        return f"publish {label.removeprefix('throw-')}"
    if kind == "ACQUIRE":
        return f"limit {label}"
    if kind == "EXIT" and label == "restart":
        return label
    return _STEP_KINDS.get(kind) or label or node_name
