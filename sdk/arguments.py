"""Refuses a name, or an object of another kind, where a call takes a workflow, an event or an incident.

The checks look for attributes, not for classes, so that a test's stand-in passes too.
"""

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


def require_incident(given: object) -> None:
    if not (hasattr(given, "workflow") and hasattr(given, "id")):
        raise WorkflowError(f"{abridged(repr(given))} is not an Incident. Pass one of those that incidents() returns")
