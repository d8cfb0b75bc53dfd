"""Starts the review in every partition, and resumes the keys of a recovered one when all have finished.

A recovered partition may hold events that runs have taken in its lost entries, so it offers none at first. Each
partition sends it what it knows, and then says that it has finished. Messages keep their order, so the keys know of
every taken event and every wait when they resume.

A further recovery can lose any of these messages, and a split changes who must send them. Both enlarge the review's
scope. A partition that sees a larger scope starts again and tells all others, so no lost message is waited for.
"""

from itertools import zip_longest
from typing import Final

from konik.api.pb.reviews_pb2 import Review, ReviewCursor, ReviewScope
from konik.statemachine import limits, messages, meta, version
from konik.statemachine.commands.recovery_reviews import bulk_jobs, sweep
from konik.statemachine.context import Context
from konik.statemachine.partitions import outbox
from konik.statemachine.runs import deliveries
from konik.statemachine.storage import keys
from konik.statemachine.timing import batches
from konik.statemachine.topology import routing, slots


def on_recovered(context: Context) -> None:
    if not version.WAIT_REVIEWS.is_active(context.txn):
        return
    own, table = routing.own_number(context.txn), context.routing
    survivor = context.txn.get(deliveries.SUSPENDED_KEY) or keys.long(context.now_ms)
    scope = ReviewScope(
        terms=[0] * own + [meta.term(context.txn)], survived_ms=[0] * own + [int.from_bytes(survivor, "big")]
    )
    if deliveries.are_recorded(context):
        scope.slots = _packed(sum(1 << slot for slot in range(slots.COUNT) if table.owner(slot) == own))
        context.txn.put(deliveries.SUSPENDED_KEY, survivor)
        _update(context, Review(scope=scope))
    else:  # A single partition has nothing to compare, but it may have lost the cancellation of a job.
        context.txn.put(deliveries.REVIEW_KEY, Review(scope=scope).SerializeToString(deterministic=True))
        bulk_jobs.review(context, scope)


def _update(context: Context, news: Review) -> None:
    review, survivor = deliveries.latest_review(context), context.txn.get(deliveries.SUSPENDED_KEY)
    if survivor is not None and keys.long(news.expired_ms) > survivor:
        context.txn.put(deliveries.UNCERTAIN_KEY, survivor)
    if (scope := _merged(context, review.scope, news.scope)) != review.scope:
        review = Review(scope=scope)
        context.txn.put(deliveries.REVIEWING_KEY, b"\1")
        for partition in context.routing.partitions:
            if partition != routing.own_number(context.txn):
                outbox.send_to(context, partition, _NEWS, Review(scope=scope))
        batches.send(context, _on_comparing, ReviewCursor(scope=scope))
        bulk_jobs.review(context, scope)
    if news.scope == scope:
        review.finished[:] = sorted({*review.finished, *news.finished})
    context.txn.put(deliveries.REVIEW_KEY, review.SerializeToString(deterministic=True))
    if len(review.finished) == len(scope.terms):
        context.txn.delete(deliveries.REVIEWING_KEY)
        if deliveries.is_suspended(context):
            context.txn.delete(deliveries.SUSPENDED_KEY)
            context.txn.put(deliveries.RESUMING_KEY, scope.SerializeToString(deterministic=True))
            batches.send(context, _on_resuming, ReviewCursor(scope=scope))


_NEWS: Final = messages.MessageKind("ReportReview", Review, _update)


@batches.on("CompareAfterRecovery", ReviewCursor)
def _on_comparing(context: Context, cursor: ReviewCursor) -> None:
    if cursor.scope != deliveries.latest_review(context).scope:
        return
    if outbox.SPOOL.summary(context.txn).records >= limits.SPOOL_RECORDS_MAX // 2:
        batches.send(context, _on_comparing, cursor, must_pause=True)  # A full outbox would refuse callers' commands.
    elif (following := sweep.run_batch(context, sweep.COMPARING, cursor)) is not None:
        batches.send(context, _on_comparing, following, limits.SEEKING_PAUSE_MS)
    else:
        outbox.post(context)  # The batch's messages must not follow the news.
        own, expired_ms = routing.own_number(context.txn), deliveries.expired_ms(context)
        outbox.send_to_all(context, _NEWS, Review(scope=cursor.scope, finished=[own], expired_ms=expired_ms))


@batches.on("ResumeAfterRecovery", ReviewCursor)
def _on_resuming(context: Context, cursor: ReviewCursor) -> None:
    if (following := sweep.run_batch(context, sweep.RESUMING, cursor)) is not None:
        batches.send(context, _on_resuming, following, limits.SEEKING_PAUSE_MS)
    elif context.txn.get(deliveries.RESUMING_KEY) == cursor.scope.SerializeToString(deterministic=True):
        context.txn.delete(deliveries.RESUMING_KEY)
        context.txn.put(deliveries.RESUMED_KEY, keys.long(context.now_ms))


def _merged(context: Context, one: ReviewScope, other: ReviewScope) -> ReviewScope:
    known = (zip(each.terms, each.survived_ms, strict=True) for each in (one, other))
    latest = map(max, zip_longest(*known, [(0, 0)] * len(context.routing.partitions), fillvalue=(0, 0)))
    terms, survived_ms = zip(*latest, strict=True)
    recovered = int.from_bytes(one.slots, "little") | int.from_bytes(other.slots, "little")
    return ReviewScope(terms=terms, survived_ms=survived_ms, slots=_packed(recovered))


def _packed(bits: int) -> bytes:
    return bits.to_bytes(slots.COUNT // 8, "little")
