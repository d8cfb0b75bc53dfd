"""In which homes a step writes, by the table of keys."""

from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Transaction


def homes_of(txn: Transaction) -> set[tuple[bytes, ...]]:
    return {home for key in txn._writes if (home := home_of(key)) is not None}


def home_of(key: bytes) -> tuple[bytes, ...] | None:
    """None for what each log keeps for itself."""
    table = key[:1]
    if table in keys.OF_EACH_LOG:
        return None
    if keys.HOMES[table] == 0:
        return (b"definitions",)
    texts, start = [], 1
    for _ in range(keys.HOMES[table]):
        end = keys.end_of_text(key, start)
        texts.append(key[start:end].rstrip(b"\0"))
        start = end
    if table == keys.WF_RUN:
        texts[-1] = texts[-1].split(b"_")[0]
    if table == keys.SCHEDULE_STATE:
        table = keys.SCHEDULED_WF_RUN
    if table in (keys.BULK_REPAIR, keys.BULK_QUEUE, keys.BULK_SELECTION):
        table = keys.BULK_JOB
    if table == keys.PERMIT:
        table = keys.LIMIT_KEY
    of_a_key = (keys.CORRELATED_EVENT, keys.CORRELATION_WAITER, keys.EVENT_QUEUE, keys.KEY_GUARD)
    kind = b"event" if table in of_a_key else table
    return kind, *texts
