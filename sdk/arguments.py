"""Refuses a name, or an object of another kind, where a call takes a workflow, an event or an incident.

The checks look for attributes, not for classes, so that a test's stand-in passes too.
"""

from types import NoneType
from typing import Any, override

from konik.sdk.errors import WorkflowError, abridged


def require_workflow(given: object) -> None:
    """Raises WorkflowError unless this is a `@workflow` function, or what its `options` or `every` returns.

    `client/standalone.py` turns a task into one of these, or into a workflow's types, which have `variable_types`.
    """
    if hasattr(given, "retry_policy"):
        raise WorkflowError(f"the task {getattr(given, 'name', '')} is not a @workflow function, and needs no deploy")
    if not hasattr(given, "start") and not hasattr(given, "variable_types"):
        raise WorkflowError(
            f"{abridged(repr(given))} is not a @workflow function. Pass the decorated function, without calling it"
        )


def require_event(given: object) -> None:
    if not (hasattr(given, "name") and hasattr(given, "content")):
        raise WorkflowError(f"{abridged(repr(given))} is not an Event. Pass the object that Event(name, type) returns")


NO_KEY = "the key of the event {} is None, which would join unrelated runs. Pass a value that identifies one"


def key_text(event: Any, key: object) -> str:
    """Returns an event's key as a string. Raises TypeError for None."""
    if key is None:
        raise TypeError(NO_KEY.format(event.name))
    return str(key)


class _NoContent:
    @override
    def __repr__(self) -> str:
        return "NO_CONTENT"


NO_CONTENT: Any = _NoContent()
"""The default of `content`. None cannot be that, because it is valid content of an event with an optional type."""


def content_for(event: Any, content: Any) -> Any:
    """Returns what to send. Raises TypeError if content is missing, or is given for an event that has none."""
    if getattr(event, "content", None) is not NoneType:
        if content is NO_CONTENT:
            require_event(event)
            raise TypeError(f"the event {event.name} has content. Pass it as the last argument")
        return content
    if content is not NO_CONTENT and content is not None:
        raise TypeError(f"the event {event.name} has no content. Leave it out, or give the event a type")
    return None


def require_incident(given: object) -> None:
    if not (hasattr(given, "workflow") and hasattr(given, "id")):
        raise WorkflowError(f"{abridged(repr(given))} is not an Incident. Pass one of those that incidents() returns")
