"""Validation of names and ids. The rules use only ASCII, so that every replica and client agrees on them."""

import re
from typing import Final

from konik.api.pb.enums_pb2 import LHErrorType
from konik.statemachine.limits import PRINCIPAL_ID_CHARACTERS_MAX, TENANT_ID_CHARACTERS_MAX
from konik.statemachine.rejection import invalid

INPUT: Final = "INPUT"
"""The variable that holds a handler thread's input. It is the only one that several threads may declare."""

TASK_PREFIX: Final = "task:"
"""Starts the name of a standalone task's WfSpec (`plan/standalone.py`)."""

WEBHOOK_PREFIX: Final = "webhook:"
"""Starts a webhook's name as a caller, and in place of a WfSpec's name in its incidents."""

EVENT_PREFIX: Final = "event:"
"""Starts an event's name in place of a WfSpec's name, in the incident of its late events."""

RUNLESS_PREFIXES: Final = (WEBHOOK_PREFIX, EVENT_PREFIX)
"""The incidents under these names list deliveries or events, and no runs."""

TASK_OPTIONS: Final = "%options"
"""The input of a standalone task that holds the options of its start."""

_NAME = re.compile(r"[A-Za-z0-9](?:[-A-Za-z0-9]*[A-Za-z0-9])?")


def is_name(text: str) -> bool:
    """Checks for letters and digits with hyphens between them: the rule for definitions, exceptions and WfRun ids."""
    return _NAME.fullmatch(text) is not None


def is_task_name(wf_spec: str) -> bool:
    return wf_spec.startswith(TASK_PREFIX)


def require_name(kind: str, text: str) -> None:
    """Raises INVALID_ARGUMENT unless `text` is a valid name. `kind`, such as `TaskDef`, goes into the message."""
    if not is_name(text):
        raise invalid(f"{kind}Name must be a valid hostname: letters and digits, with hyphens only between them")


def require_tenant_id(text: str) -> None:
    """Raises INVALID_ARGUMENT unless `text` is a valid tenant id."""
    if not is_name(text) or text[0].isdigit():
        raise invalid(
            "Tenant id must be a valid hostname and not start with a digit: letters and digits, with hyphens only "
            "between them"
        )
    if len(text) > TENANT_ID_CHARACTERS_MAX:
        raise invalid(f"Tenant id has {len(text)} characters, and may have {TENANT_ID_CHARACTERS_MAX} at most")


def require_principal_id(text: str) -> None:
    """Raises INVALID_ARGUMENT for an invalid id. The rule is loose: identity providers and certificates choose ids."""
    if not text:
        raise invalid("Principal ID cannot be empty.")
    if "/" in text or "\\" in text:
        raise invalid("Principal ID cannot contain slashes or backslashes.")
    if len(text) > PRINCIPAL_ID_CHARACTERS_MAX:
        raise invalid(f"Principal ID has {len(text)} characters, and may have {PRINCIPAL_ID_CHARACTERS_MAX} at most")


def require_workflow_event_name(text: str) -> None:
    """Raises INVALID_ARGUMENT if the name is empty or has a slash.

    The contract has no rule for these names, but some clients could not address such a name.
    """
    if not text or "/" in text:
        raise invalid("WorkflowEventDefName must not be empty and must not contain a slash")


# The names of technical errors. Every other name is a business exception.
TECHNICAL_FAILURES = frozenset(LHErrorType.keys())
