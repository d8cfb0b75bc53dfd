"""The scrubber continues after a restart, and leaves the disk to the callers."""

import pytest

from konik.cluster.store.scrubber import POSITION_FILE, SAVE_SECONDS, SCRUB_BYTES, SCRUB_SECONDS, Scrubber


@pytest.fixture
def store(bench):
    """Each record takes a whole step."""
    store = bench.store()
    for number in range(5):
        store.put(b"t%d" % number, bytes(SCRUB_BYTES))
    bench.checkpoint(store, 1)
    return store


def restart(bench, store):
    bench.run_nothing_more()
    store.scrubbed = b"\0"
    scrubber = Scrubber(store, bench.thread, bench, bench, pytest.fail)
    scrubber.start()
    bench.run()
    return scrubber


def test_it_continues_after_a_stop(bench, store):
    restart(bench, store).stop()
    restart(bench, store)
    assert store.scrubbed == b"t1\0"


def test_it_continues_after_a_crash(bench, store):
    restart(bench, store)
    bench.advance(SAVE_SECONDS)
    restart(bench, store)
    assert store.scrubbed == b"t2\0"


@pytest.mark.parametrize("content", [b"", b"t3" * 600], ids=["empty", "damaged"])
def test_it_starts_over_without_a_valid_position(bench, store, content):
    (store.image.path / POSITION_FILE).write_bytes(content)
    restart(bench, store)
    assert store.scrubbed == b"t0\0"


@pytest.mark.parametrize(("step", "pause"), [(0.001, SCRUB_SECONDS), (0.1, 5), (600, 60)])
def test_it_pauses_for_longer_on_a_slow_disk(bench, store, monkeypatch, step, pause):
    monkeypatch.setattr(type(store), "scrub", lambda *_: setattr(bench, "now", bench.now + step))
    restart(bench, store)
    [(when, _)] = bench.timers
    assert when - bench.now == pytest.approx(pause)
