"""Writes a worker's attempts to the ledger. Workers of the last release import this too."""

import logging
import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager

from konik.sdk import task_context
from tests.chaos.bad_day.ledger import WORKER_VARIABLE, Ledger


@contextmanager
def recorded() -> Iterator[Ledger]:
    """Records the start and the end of a function. The id is its own, in case an attempt is delivered twice."""
    context, ledger = task_context(), Ledger.of_worker(attempt=secrets.token_hex(6))
    ledger.write(
        "start",
        task=context.task,
        call=context.wf_run_id,
        key=context.idempotency_key,
        number=context.attempt_number,
        pid=os.getpid(),
    )
    try:
        yield ledger
    except BaseException as error:
        ledger.write("end", error=type(error).__name__)
        raise
    ledger.write("end", error=None)


class _Abandonments(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        if "abandoned" in (message := record.getMessage()):
            Ledger.of_worker().write("abandoned", message=message)


if WORKER_VARIABLE in os.environ:
    logging.getLogger("konik.sdk.worker").addHandler(_Abandonments())
