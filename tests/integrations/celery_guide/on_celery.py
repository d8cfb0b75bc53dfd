"""The left column of the guide's tables."""

import os

from celery import Celery, signals
from redis import Redis

from tests.integrations.celery_guide import work

REDIS = os.environ.get("GUIDE_REDIS")
app = Celery(broker=REDIS, backend=REDIS, task_cls="celery.contrib.django.task:DjangoTask")
app.conf.worker_prefetch_multiplier = 1
app.conf.beat_schedule = {"tick": {"task": "fetch", "schedule": 1, "args": ["broken-tick"]}}


def variant(name, **options):
    return app.task(name=name, **options)(work.fetch)


fetch = variant("fetch")
retried = variant("retried", autoretry_for=[ConnectionError], max_retries=2, retry_backoff=True, retry_jitter=False)
timed = variant("timed", soft_time_limit=2, time_limit=7)
redelivered = variant("redelivered", acks_late=True, reject_on_worker_lost=True)
rated = variant("rated", rate_limit="1/s")
index = app.task(name="index")(work.index)


@app.task(name="polite", bind=True)
def polite(self, url):
    try:
        return work.fetch(url)
    except ConnectionError:
        raise self.retry(countdown=1) from None


@app.task(name="described", bind=True, autoretry_for=[ConnectionError], default_retry_delay=0)
def described(self, url):
    work.fetch(url)
    return [self.request.id, self.request.retries, (self.request.headers or {}).get("source")]


@app.task(name="locked")
def locked(url):
    with Redis.from_url(REDIS).lock("lock"):
        return work.fetch(url)


@signals.worker_process_init.connect
def prepare(**_):
    work.prepared_in.append(os.getpid())
