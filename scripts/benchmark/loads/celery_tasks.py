"""The application of Celery's worker. It does not import Konik."""

import time

from celery import Celery

# Late acknowledgements let a job survive its worker, and Celery's guide advises a long prefetch for short tasks.
celery = Celery("bench")
celery.conf.update(task_acks_late=True, task_reject_on_worker_lost=True, worker_prefetch_multiplier=64)


def _job(tally: str, started_at: float) -> float:
    """Does what `konik.bench.comparison.jobs.job` does."""
    waited_s = time.monotonic() - started_at
    with open(tally, "ab", buffering=0) as file:
        file.write(b".")
    return waited_s


job = celery.task(name="job")(_job)
