"""Who follows an answer hears of every write that may change it, and of little else."""

from collections.abc import Callable, Collection

from hypothesis import given
from hypothesis import strategies as st

from konik.api.pb.ids_pb2 import WfRunId
from konik.cluster.callers.watches import ReadTracker, Watches, prefix_of, prefixes_of
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import wf_run_key
from konik.testing.engine import MemoryView

BYTES = st.binary(max_size=8).map(lambda rest: rest.replace(b"\x02", b"\x00"))


@given(BYTES, BYTES, BYTES)
def test_a_key_in_a_range_is_in_the_place_of_the_range(one: bytes, two: bytes, three: bytes) -> None:
    start, key, stop = sorted(b"r" + each for each in (one, two, three))
    if key < stop:
        assert prefix_of(start, stop) in prefixes_of(key)


class Store:
    """Tells what is written, while somebody listens."""

    listener: Callable[[Collection[bytes]], None] | None = None

    def listen(self, listener: Callable[[Collection[bytes]], None] | None) -> None:
        self.listener = listener


def test_only_what_is_written_there_wakes_a_follower() -> None:
    store, woken = Store(), list[str]()
    following = Watches(store.listen)
    for run in ("a", "b"):
        following.follow({keys.wf_run("default", WfRunId(id=run))}, lambda run=run: woken.append(run))
    assert store.listener is not None
    store.listener([wf_run_key("default", WfRunId(id="c")), wf_run_key("others", WfRunId(id="a"))])
    assert woken == []
    store.listener([wf_run_key("default", WfRunId(id="a"))])
    assert woken == ["a"] and len(following) == 1
    following.wake_all()
    assert woken == ["a", "b"] and store.listener is None


def test_a_follower_that_has_gone_is_not_called() -> None:
    store = Store()
    following = Watches(store.listen)
    number = following.follow({b"r"}, lambda: None)
    following.forget(number)
    following.forget(number)
    assert store.listener is None and len(following) == 0


def test_what_a_query_reads_is_noted() -> None:
    noted = ReadTracker(MemoryView())
    key = wf_run_key("default", WfRunId(id="a"))
    noted.get(key)
    list(noted.scan(keys.wf_run("default", WfRunId(id="b")), keys.after(keys.wf_run("default", WfRunId(id="b")))))
    noted.first(keys.WF_RUN, keys.after(keys.WF_RUN))
    runs = [keys.wf_run("default", WfRunId(id=run)) for run in ("a", "b")]
    assert noted.prefixes == {*runs, keys.WF_RUN}
