"""The same log gives the same bytes: on every replica, in every process, after every restart."""

import gc
import subprocess
import sys
from functools import cache
from pathlib import Path
from random import Random

import pytest
from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.statemachine.context import Context
from konik.statemachine.machine import Machine
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code
from konik.testing.engine import NONCE, MemoryView
from tests.engine.invariants import check_all
from tests.engine.stories import Recorded, Story, is_refusal, replay
from tests.samples import fuzzed

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
STEPS = st.integers(10, 100)
CHANCE = st.randoms(use_true_random=False)
stories = settings(max_examples=25, deadline=None, suppress_health_check=list(HealthCheck))


def told(chance: Random, steps: int) -> Story:
    story = Story(chance)
    for _ in range(steps):
        story.go_on()
    story.flush()
    return story


@stories
@given(CHANCE, STEPS)
def test_after_every_entry_the_state_is_sound(chance: Random, steps: int) -> None:
    story = Story(chance)
    for _ in range(steps):
        story.go_on()
        check_all(story.view)


@stories
@given(CHANCE, STEPS, st.data())
def test_a_machine_that_is_restarted_anywhere_goes_on_as_if_nothing_had_been(
    chance: Random, steps: int, data: st.DataObject
) -> None:
    story = told(chance, steps)
    view = MemoryView()
    begin = 0
    while begin < len(story.recorded):
        end = data.draw(st.integers(begin + 1, len(story.recorded)))
        copied = MemoryView()
        for key, value in view.scan(b"", b"\xff"):
            copied.put(key, value)
        replay(story.recorded[begin:end], copied)
        begin, view = end, copied
    assert view.pairs == story.view.pairs


@stories
@given(CHANCE, STEPS)
def test_a_command_that_is_refused_leaves_nothing_but_its_answer(chance: Random, steps: int) -> None:
    story = told(chance, steps)
    view = MemoryView()
    replay(story.recorded[: story.ready], view)
    machine = Machine(view, _raise)
    for index, entry in _one_command_each(story.recorded[story.ready :]):
        if isinstance(entry, int):
            machine.begin_term(index, entry)
            continue
        for _ in machine.apply(index, entry._replace(commands=())):
            pass
        before = dict(view.pairs)
        for step in machine.apply(index, entry._replace(floors=())):
            if step.result is not None and is_refusal(step.result):
                changed = {key for key in before.keys() | view.pairs.keys() if before.get(key) != view.pairs.get(key)}
                beside = {key[:1] for key in changed if b"client-id" not in key}  # and what will forget the answer
                assert beside <= {b"x", b"y", b"z"}, step.result
                assert step.effects == ()


def _raise(index: int, command: object, error: Exception) -> None:
    raise error


def _one_command_each(recorded: list[Recorded]) -> list[Recorded]:
    single: list[Recorded] = []
    for index, entry in recorded:
        if isinstance(entry, int):
            single.append((index, entry))
        else:
            single += [(index, entry._replace(commands=(command,))) for command in entry.commands]
    return single


# --- Other processes ------------------------------------------------------------------------------------------------

_DIGEST = """
import sys
from hashlib import blake2b
from random import Random
from tests.engine.stories import Story
digest = blake2b()
for seed in range(int(sys.argv[1])):
    story = Story(Random(seed))
    for _ in range(150):
        story.go_on()
    for key in sorted(story.view.pairs):
        digest.update(key + story.view.pairs[key])
    for delivery in story.deliveries:
        digest.update(delivery.response())
print(digest.hexdigest())
"""


@pytest.mark.parametrize("count", [2, *fuzzed(8)])
def test_the_order_of_hashes_does_not_reach_the_state(count: int) -> None:
    processes = [
        subprocess.Popen(
            [sys.executable, "-c", _DIGEST, str(count)],
            cwd=ROOT,
            env={"PYTHONHASHSEED": seed},
            stdout=subprocess.PIPE,
            text=True,
        )
        for seed in ("0", "1", "4711")
    ]
    digests = {process.communicate()[0] for process in processes}
    assert [process.returncode for process in processes] == [0, 0, 0]
    assert len(digests) == 1 and digests != {""}


# --- Nonsense -------------------------------------------------------------------------------------------------------


_STOPS_THE_REPLICA = "konik.RaiseVersion"  # if it is a later release's: see test_version.py
_ANSWERED = sorted(
    METHODS.keys() - {name for name, it in METHODS.items() if it.kind is MethodKind.STREAM} - {_STOPS_THE_REPLICA}
)


@pytest.mark.parametrize("method", _ANSWERED)
@settings(max_examples=15, deadline=None, suppress_health_check=list(HealthCheck))
@given(data=st.data())
def test_malformed_requests_are_refused_in_a_declared_way(method: str, data: st.DataObject) -> None:
    _assert_no_internal_error(method, data)


@pytest.mark.sampled(15)
@pytest.mark.parametrize("method", _ANSWERED)
@settings(max_examples=60, deadline=None, suppress_health_check=list(HealthCheck))
@given(data=st.data())
def test_more_malformed_requests_are_refused_in_a_declared_way(method: str, data: st.DataObject) -> None:
    _assert_no_internal_error(method, data)


def _assert_no_internal_error(method: str, data: st.DataObject) -> None:
    raw = data.draw(st.binary(max_size=60) | st.builds(_mangled, st.just(method), CHANCE))
    story = _own_story(method) if method in _REROUTING else _READY
    if METHODS[method].kind is MethodKind.QUERY:
        result = story.machine.query(method, "default", "anonymous", raw)
    else:
        command = story.command(method, RunWfRequest())._replace(request=raw)
        (result,) = story.apply(command)
    assert result.code is not Code.INTERNAL


def _mangled(method: str, chance: Random) -> bytes:
    """A request that parses, with contents that nobody would send."""
    request = METHODS[method].request()
    _fill(request, chance, depth=5)
    return request.SerializeToString()


def _fill(message: Message, chance: Random, depth: int) -> None:
    for field in message.DESCRIPTOR.fields:
        if chance.random() < 0.4 or (field.message_type is not None and depth == 0):
            continue
        if field.message_type is not None and field.message_type.GetOptions().map_entry:
            continue
        if field.message_type is not None:
            inner = getattr(message, field.name)
            _fill(inner.add() if field.is_repeated else inner, chance, depth - 1)
        elif field.is_repeated:
            getattr(message, field.name).append(_scalar(field, chance))
        else:
            setattr(message, field.name, _scalar(field, chance))


def _scalar(field: FieldDescriptor, chance: Random) -> object:
    if field.type == FieldDescriptor.TYPE_BYTES:
        return chance.choice((b"", NONCE, b"\0", b"\xff" * 50))
    return chance.choice(_SCALARS[field.cpp_type])


_SCALARS: dict[int, tuple[object, ...]] = {
    FieldDescriptor.CPPTYPE_STRING: ("", "a", "b", "work", "paid", "retrying", "default", "0-1", "\0", "/~", "x" * 300),
    FieldDescriptor.CPPTYPE_INT32: (0, 1, -1, 2**31 - 1, -(2**31)),
    FieldDescriptor.CPPTYPE_INT64: (0, 1, -1, 2**63 - 1, -(2**63)),
    FieldDescriptor.CPPTYPE_UINT32: (0, 1, 2**32 - 1),
    FieldDescriptor.CPPTYPE_UINT64: (0, 1, 2**64 - 1),
    FieldDescriptor.CPPTYPE_BOOL: (False, True),
    FieldDescriptor.CPPTYPE_DOUBLE: (0.0, -1.5, float("inf"), float("nan")),
    FieldDescriptor.CPPTYPE_FLOAT: (0.0, -1.5, float("inf"), float("nan")),
    FieldDescriptor.CPPTYPE_ENUM: (0, 1, 2, 99, -1),
}


_READY = told(Random(5), 100)

_REROUTING = ("konik.InitialisePartition", "konik.ReceiveBatch", "konik.BeginSplit", "konik.AdvanceSplit")
"""These can store a routing table, after which a shared story would refuse the requests of other tests."""


@cache
def _own_story(method: str) -> Story:
    return Story(Random(5))


@pytest.mark.sampled(1)
@pytest.mark.parametrize("seed", range(3))
def test_what_a_step_had_in_its_hands_is_freed_without_the_garbage_collector(seed: int) -> None:
    """A node seldom collects what has lived for a while: its memory would grow for hours."""
    recorded = told(Random(seed), 200).recorded
    gc.collect()
    gc.set_debug(gc.DEBUG_SAVEALL)
    try:
        replay(recorded, MemoryView())
        gc.collect()
        assert sum(isinstance(each, Context) for each in gc.garbage) == 0
    finally:
        gc.set_debug(0)
        gc.garbage.clear()
