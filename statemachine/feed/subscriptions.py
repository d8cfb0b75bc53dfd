"""The subscriptions of a tenant. They are stored as one definition, so an entry finds them with one cached lookup."""

from collections.abc import Iterable, Sequence
from typing import Final

from konik.api.pb import changes_pb2 as pb
from konik.api.pb import security_pb2 as acl
from konik.api.pb.feed_pb2 import Subscriptions
from konik.statemachine.context import Context, Plans, Reader
from konik.statemachine.feed import queues
from konik.statemachine.rejection import not_found
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import SUBSCRIPTIONS, subscriptions_key
from konik.statemachine.storage.transaction import View

RESOURCES: Final = {
    pb.CHANGE_TASK_RUN: (acl.ACL_TASK,),
    pb.CHANGE_WORKFLOW_EVENT: (acl.ACL_WORKFLOW_EVENT,),
    pb.CHANGE_WF_RUN: (acl.ACL_WORKFLOW,),
    pb.CHANGE_USER_TASK_RUN: (acl.ACL_USER_TASK,),
    pb.CHANGE_VARIABLE: (acl.ACL_WORKFLOW,),
    pb.CHANGE_EXTERNAL_EVENT: (acl.ACL_EXTERNAL_EVENT,),
    pb.CHANGE_CORRELATED_EVENT: (acl.ACL_EXTERNAL_EVENT,),
    pb.CHANGE_TASK_CHECKPOINT: (acl.ACL_TASK,),
    pb.CHANGE_DEFINITION: (
        *(acl.ACL_WORKFLOW, acl.ACL_TASK, acl.ACL_EXTERNAL_EVENT),
        *(acl.ACL_WORKFLOW_EVENT, acl.ACL_USER_TASK, acl.ACL_STRUCT),
    ),
    pb.CHANGE_DELETED: (acl.ACL_WORKFLOW,),
    pb.CHANGE_ACTION: (acl.ACL_WORKFLOW,),
}
"""The kinds that a subscription can have, each with the resources that it shows."""

DEFAULT_KINDS: Final = RESOURCES.keys() - {pb.CHANGE_ACTION}
"""A reader of an earlier release would fail at any other kind."""


def exist(view: View, plans: Plans) -> bool:
    """Whether any tenant has a subscription. It is cached, so call it only between transactions."""
    known: bool | None = plans.get(keys.SUBSCRIPTIONS)
    if known is None:
        known = view.first(keys.SUBSCRIPTIONS, keys.after(keys.SUBSCRIPTIONS)) is not None
        plans.put(keys.SUBSCRIPTIONS, known)
    return known


def of(reader: Reader) -> Sequence[pb.Subscription]:
    """Returns the tenant's subscriptions by name. They are shared, so do not change them."""
    stored = reader.definition(SUBSCRIPTIONS, subscriptions_key(reader.tenant))
    return () if stored is None else stored.subscriptions[:]


def find(reader: Reader, name: str) -> pb.Subscription | None:
    return next((each for each in of(reader) if each.name == name), None)


def require(reader: Reader, name: str, id: str = "") -> pb.Subscription:
    """Raises NOT_FOUND, also if the subscription with that `id` has been replaced by another of the same name."""
    found = find(reader, name)
    if id and (found is None or found.id != id):
        raise not_found(f"the subscription {name} was deleted, with the changes that it held")
    if found is None:
        raise not_found(f"there is no subscription {name}; `konik subscription list` shows the subscriptions")
    return found


def require_readable(reader: Reader, kinds: Iterable[pb.ChangeKind]) -> None:
    """Raises PERMISSION_DENIED unless the caller may read all objects of these kinds, whatever their names."""
    for resource in sorted({resource for kind in kinds for resource in RESOURCES[kind]}):
        reader.require((resource, acl.READ), "")


def store(context: Context, subscriptions: Sequence[pb.Subscription]) -> None:
    """Replaces the tenant's subscriptions in this partition, and discards the queues of those that are gone."""
    kept = {each.id for each in subscriptions}
    for before in of(context):
        if before.id not in kept:
            queues.discard(context, before.id)
    stored = Subscriptions(subscriptions=sorted(subscriptions, key=lambda each: each.name))
    context.save(SUBSCRIPTIONS, subscriptions_key(context.tenant), stored if subscriptions else None)
    context.flush()
    context.plans.evict(keys.SUBSCRIPTIONS)
