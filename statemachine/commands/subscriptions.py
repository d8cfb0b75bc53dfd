"""Commands on the subscriptions of the change feed.

An acknowledgement deletes changes for all readers, so it needs the same permission as deleting the subscription.
"""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.changes_pb2 import (
    CHANGE_WF_RUN,
    AcknowledgeChangesRequest,
    DeleteSubscriptionRequest,
    FeedCursor,
    PutSubscriptionRequest,
    Subscription,
)
from konik.api.pb.enums_pb2 import LHStatus
from konik.api.pb.security_pb2 import ACL_WORKFLOW, WRITE_METADATA
from konik.statemachine import limits, meta, version
from konik.statemachine.context import Context
from konik.statemachine.feed import queues, subscriptions
from konik.statemachine.limits.names import TASK_PREFIX, require_name
from konik.statemachine.registry import Traits, command
from konik.statemachine.rejection import Code, Rejection, invalid
from konik.statemachine.storage.encoding import set_timestamp

_PERMISSION = (ACL_WORKFLOW, WRITE_METADATA)
_ID_BYTES = 10


@command("PutSubscription", PutSubscriptionRequest, _PERMISSION, since=version.CHANGE_FEED)
def put_subscription(context: Context, request: PutSubscriptionRequest) -> Subscription:
    """Raises INVALID_ARGUMENT, PERMISSION_DENIED or RESOURCE_EXHAUSTED."""
    _check(context, request)
    known = subscriptions.find(context, request.name)
    if known is not None and request.unless_known:
        return known
    kinds = sorted(set(request.kinds or subscriptions.DEFAULT_KINDS))
    subscriptions.require_readable(context, kinds)
    others = [each for each in subscriptions.of(context) if each.name != request.name]
    if len(others) >= limits.SUBSCRIPTIONS_MAX:
        message = f"a tenant has at most {limits.SUBSCRIPTIONS_MAX} subscriptions; delete one that is not read any more"
        raise Rejection(Code.RESOURCE_EXHAUSTED, message)
    subscription = Subscription(
        name=request.name,
        kinds=kinds,
        max_bytes=request.max_bytes or limits.FEED_BYTES_DEFAULT,
        workflows=sorted(set(request.workflows)),
        statuses=sorted(set(request.statuses)),
    )
    if known is None:
        subscription.id = _new_id(context)
        set_timestamp(subscription.created_at, context.now_ms)
    else:
        subscription.id = known.id
        subscription.created_at.CopyFrom(known.created_at)
    subscriptions.store(context, [*others, subscription])
    return subscription


def _new_id(context: Context) -> str:
    """Differs also from the ids of a cluster that had the same address and the same log, as in development."""
    return meta.seed(context.txn, f"{context.new_id()}-{context.now_ms}".encode())[:_ID_BYTES].hex()


def _check(context: Context, request: PutSubscriptionRequest) -> None:
    require_name("Subscription", request.name)
    known = subscriptions.RESOURCES if version.RUN_ACTIONS.is_active(context.txn) else subscriptions.DEFAULT_KINDS
    if unknown := set(request.kinds).difference(known):
        raise invalid(f"{min(unknown)} is not a kind of change that a subscription can select")
    for workflow in request.workflows:
        require_name("WfSpec", workflow.removeprefix(TASK_PREFIX))
    if others := set(request.statuses).difference(LHStatus.values()):
        raise invalid(f"{min(others)} is not a status of a WfRun")
    if request.statuses and request.kinds and CHANGE_WF_RUN not in request.kinds:
        raise invalid("statuses select changes of the kind wf_run; add that kind, or leave the statuses out")
    least, most = limits.FEED_BYTES_MIN, limits.FEED_BYTES_MAX
    if request.max_bytes and not least <= request.max_bytes <= most:
        raise invalid(f"max_bytes is {request.max_bytes:,}, and must be from {least:,} to {most:,}")


@command("DeleteSubscription", DeleteSubscriptionRequest, _PERMISSION, since=version.CHANGE_FEED)
def delete_subscription(context: Context, request: DeleteSubscriptionRequest) -> Empty:
    """Raises NOT_FOUND."""
    deleted = subscriptions.require(context, request.name)
    subscriptions.store(context, [each for each in subscriptions.of(context) if each.id != deleted.id])
    return Empty()


@command(
    "AcknowledgeChanges",
    AcknowledgeChangesRequest,
    _PERMISSION,
    since=version.CHANGE_FEED,
    traits=Traits(from_worker=True, idempotent=True),
)
def acknowledge_changes(context: Context, request: AcknowledgeChangesRequest) -> FeedCursor:
    """Raises NOT_FOUND, INVALID_ARGUMENT or FAILED_PRECONDITION."""
    if not request.id:
        raise invalid("id is required; pass that of the ChangeBatch")
    subscription = subscriptions.require(context, request.name, request.id)
    own = queues.require_covered(context, request.cursor)
    queues.acknowledge(context, subscription.id, request.cursor.position)
    return FeedCursor(first_slot=own.start, end_slot=own.stop, position=request.cursor.position)
