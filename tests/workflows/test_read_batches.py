"""A batch that is cut short reaches the code that reads it later, however that code reads it."""

import textwrap

import pytest

from konik.statemachine import version
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.durations import HOUR, MINUTE
from tests.samples import sample
from tests.workflows.batch_workflows import bill, cut, drains, row, store, stored
from tests.workflows.python import module_of

pytestmark = pytest.mark.slow


HEAD = """
import logging
from contextlib import suppress
from konik.sdk import Aborted, interrupt, parallel, sleep, timeout, workflow
from tests.durations import HOUR, MINUTE
from tests.workflows.batch_workflows import bill, poke, row, store

def take():
    return row.collect("k", quiet=HOUR)

def add(into):
    into.extend(take())

@workflow
def flow() -> None:
    @interrupt(poke)
    def fail(number: int) -> None:
        raise ValueError

    rows: list[str] = []
    total = 0
"""

# The first line of each case says what cuts the batch short, and names the case.
READ = """
time: each round of a loop
for _ in range(2):
    rows = []
    with suppress(TimeoutError), timeout(MINUTE): rows = take()
    for _ in rows: bill(1)

time: a step that is not reached
with timeout(MINUTE):
    rows = take()
    if len(rows) == 100: store(rows)
bill(len(rows))

time: a skipped step that does not need it
with suppress(TimeoutError), timeout(MINUTE): rows = take(); sleep(HOUR)
if rows[-1] == "b": bill(2)

time: a running total
with suppress(TimeoutError), timeout(MINUTE):
    while total < 100:
        for _ in take(): total += 1
bill(total)

time: a helper's argument
with suppress(TimeoutError), timeout(MINUTE):
    while True: add(rows)
bill(len(rows))

time: a branch
with suppress(TimeoutError), timeout(MINUTE), parallel():
    rows = take()
    sleep(HOUR)
bill(len(rows))

time: a branch whose sibling fails
with suppress(TimeoutError), parallel():
    rows = take()
    row.wait("other", timeout=MINUTE)
bill(len(rows))

time: clean-up in a loop
for _ in range(2):
    with timeout(MINUTE):
        try: rows = take()
        finally: bill(0)
    bill(len(rows))

abort: finally
try: rows = take()
finally: bill(len(rows))

abort: a clause that does the skipped work
try: rows = take(); bill(len(rows))
except Aborted: bill(len(rows))

abort: an outer clause
try:
    try: rows = take(); sleep(HOUR)
    except Aborted: bill(0); raise
except Aborted: bill(len(rows))

poke: after the clause
with suppress(ValueError): rows = take()
bill(len(rows))
"""
UNREAD = """
abort: a total that ends with the run
while True: total += len(take())

abort: a log line
try: rows = take(); sleep(HOUR)
finally:
    if rows: logging.info("%s", rows)

time: a count of skipped work
with suppress(TimeoutError), timeout(MINUTE): rows = take(); total += len(rows); store(rows)
bill(total)

time: a count after a skipped loop
with suppress(TimeoutError), timeout(MINUTE):
    rows = take()
    for _ in rows: bill(1)
bill(len(rows))

time: the first item of a skipped loop
each = ""
with suppress(TimeoutError), timeout(MINUTE):
    for each in take(): store([each])
if each: store([each])

time: an overwritten name
with suppress(TimeoutError), timeout(MINUTE): rows = take(); sleep(HOUR)
rows = []
bill(len(rows))

time: a branch whose reader is skipped
with suppress(TimeoutError), timeout(MINUTE):
    with parallel():
        rows = take()
        sleep(HOUR)
    store(rows)
bill(len(rows))

poke: a clause that skips the reader
while True:
    try: rows = take()
    except ValueError: break
    total += len(rows)
bill(total)
"""


def cases(text):
    return dict(each.split("\n", 1) for each in text.strip().split("\n\n"))


def with_two_events(name, active=version.KNOWN):
    flow = module_of(HEAD + textwrap.indent(cases(READ + UNREAD)[name], "    ") + "\n").flow
    cluster = Cluster(tasks=[bill, store], retries=False)
    cluster.engine.view.put(version.KEY, keys.number(active))
    cluster.sync_client().register(flow)
    cluster.sync_client().register(drains)
    run = cluster.start(flow)
    for each in "ab":
        cluster.send(row, "k", each)
    return cluster, run


def billed_and_returned(cluster, run, name):
    cut(cluster, run, name.partition(":")[0])
    assert stored(cluster) == []
    cluster.start(drains)
    cluster.skip(2 * HOUR)
    return sum(call[1] for call in cluster.calls if call[0] == "bill"), stored(cluster)


@pytest.mark.parametrize("name", sample(list(cases(READ)), every=3))
def test_a_batch_reaches_the_code_that_reads_it(name):
    assert billed_and_returned(*with_two_events(name), name) == (2, [])


@pytest.mark.parametrize("name", sample(list(cases(UNREAD)), every=3))
def test_any_other_batch_returns(name):
    assert billed_and_returned(*with_two_events(name), name) == (0, ["a", "b"])


@pytest.mark.parametrize(("began", "ends", "billed"), [(3, 5, 2), (4, 5, 2), (4, 4, 0)])
@pytest.mark.usefixtures("any_version")
def test_the_active_version_decides_also_for_earlier_code(began, ends, billed):
    cluster, run = with_two_events(name := "time: each round of a loop", began)
    cluster.engine.view.put(version.KEY, keys.number(ends))
    assert billed_and_returned(cluster, run, name)[0] == billed


def test_a_batch_grows_during_a_pause_that_outlasts_its_timeout():
    cluster, run = with_two_events(name := "time: a running total")
    cluster.pause(run)
    for each in "cd":
        cluster.send(row, "k", each)
    cluster.skip(5 * MINUTE)
    cluster.resume(run)
    assert billed_and_returned(cluster, run, name) == (4, [])


def test_a_run_that_has_got_such_a_batch_is_retraced():
    cluster, run = with_two_events(name := "time: each round of a loop")
    cluster.skip(1.5 * MINUTE)
    longer = HEAD + textwrap.indent(f"{cases(READ)[name]}\nbill(10)\n", "    ")
    cluster.deploy(module_of(longer).flow, migrate=True)
    assert billed_and_returned(cluster, run, name) == (12, [])
