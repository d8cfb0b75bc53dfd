"""The oracle notices each kind of difference. The faults are planted in the machine, and not in its twin."""

import os
import subprocess
import sys
from contextlib import contextmanager

import pytest

from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.task_run_pb2 import TaskRun
from konik.statemachine.entry import Delivery, KeyChanged, QueueChanged, TransactionOutput, ok
from konik.statemachine.storage import tables
from konik.testing.engine import Engine
from tests.straight import oracle
from tests.straight.faults import increase, plant, put

KEY = tables.task_def_key("default", "ship")
A, B = QueueChanged(b"a"), QueueChanged(b"b")


def emit(*groups):
    def fault(machine, progress, outputs):
        outputs[:0] = [TransactionOutput(None, None, effects) for effects in groups]

    return fault


@contextmanager
def noticed(text):
    with pytest.raises(oracle.Difference) as raised:
        yield
    assert oracle.differences.pop() is raised.value and text in str(raised.value)


FAULTS = {
    "META b'more':\n  -None\n  +b''": lambda machine, *_: machine.view.put(b"more", b""),
    f"TASK_DEF {KEY!r}": lambda machine, *_: machine.view.delete(KEY),
    '-  name: "ship"\n  +  name: "shop"': lambda machine, *_: machine.view.write(
        {KEY: machine.view.get(KEY).replace(b"ship", b"shop")}
    ),
    f"+Serialised(type={TaskDef}": lambda machine, *_: machine.view.put(KEY, machine.view.get(KEY) * 2),
    "result:": lambda machine, progress, outputs: setattr(outputs[-1], "result", ok()),
    "id:": lambda machine, progress, outputs: setattr(outputs[-1], "id", None),
    "differs in command 0": lambda machine, progress, outputs: outputs.clear(),
    "fuel:": lambda machine, *_: machine._transactions.budget.charge("default", 1),
    "work:": increase("work"),
    "used:": increase("used"),
    "transactions:": increase("transactions"),
    "messages_left:": increase("messages_left"),
    "counted:": lambda machine, progress, _: progress.counted.append((("default",), "started", 0)),
    "changes:": lambda machine, *_: machine.changes.update(["started"]),
    "it lacks a guard": lambda machine, *_: machine.paths.update([("PutTaskDef", "error")]),
    "only the straight path raised ZeroDivisionError": lambda *_: 1 / 0,
}


@pytest.mark.parametrize("text", FAULTS)
def test_a_fault_is_described(text):
    engine = Engine()
    plant(engine.machine, FAULTS[text])
    with noticed(text):
        put(engine, "ship")


def delivery(**task_run):
    return Delivery("node", b"", 1, 1, 0, TaskRun(**task_run))


@pytest.mark.parametrize(
    ("general", "straight", "text"),
    [
        ((A, B), (A,), "-prefix: b'b'"),
        ((A, B), (B, A), "effects:"),
        ((A,), (KeyChanged(b"a"),), "+type: 'KeyChanged'"),
        ((delivery(),), (delivery(timeout_seconds=1),), "+task_run: timeout_seconds: 1"),
    ],
)
def test_other_effects_are_noticed(general, straight, text):
    engine = Engine()
    plant(engine.machine.oracle.twin, emit(general))
    plant(engine.machine, emit(straight))
    with noticed(text):
        put(engine, "ship")


def test_the_grouping_of_effects_and_writes_without_a_net_change_may_differ():
    engine = Engine()
    plant(engine.machine.oracle.twin, emit((A,), (), (B,)))
    plant(engine.machine, emit((A, B)))
    plant(engine.machine, lambda machine, *_: (machine.view.put(b"more", b""), machine.view.delete(b"more")))
    put(engine, "ship")


def test_a_write_that_the_next_command_takes_back_is_noticed():
    engine, values = Engine(), iter([b"", None])
    plant(engine.machine, lambda machine, *_: machine.view.write({b"more": next(values)}))
    with noticed("command 0 (PutTaskDef)"):
        put(engine, "ship", "charge")


def test_the_work_of_timers_is_compared_before_the_next_phase_resets_it():
    engine = Engine()
    fire = engine.machine._timers.fire

    def faulty(progress):
        yield from fire(progress)
        progress.work += 1

    engine.machine._timers.fire = faulty
    with noticed("differs in the timers"):
        engine.wait(1)


def test_an_exception_is_no_difference_if_the_general_path_has_an_internal_error_too():
    engine = Engine()
    for machine in engine.machine, engine.machine.oracle.twin:
        plant(machine, lambda machine, progress, _: machine._transactions.internal_error(progress, None, KeyError()))
    plant(engine.machine, FAULTS["it lacks a guard"])
    put(engine, "ship")
    assert len(engine.unexpected) == 1


def test_an_entry_must_stop_both_machines_or_neither():
    engine = Engine()
    plant(engine.machine.oracle.twin, lambda *_: 1 / 0)
    with noticed("only the general path raised"):
        put(engine, "ship")
    plant(engine.machine, lambda *_: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        put(engine, "charge")


@pytest.mark.slow
def test_the_variable_fails_any_test_that_swallows_a_difference(tmp_path, pytestconfig):
    test = tmp_path / "test_it.py"
    test.write_text("from tests.straight.faults import swallow_a_difference as test_it")
    command = [sys.executable, "-m", "pytest", "-p", "tests.conftest", test]
    environment = os.environ | {"KONIK_ORACLE": "1"}
    ran = subprocess.run(command, cwd=pytestconfig.rootpath, env=environment, capture_output=True, text=True)
    assert "1 failed" in ran.stdout and "work:" in ran.stdout and "on the straight path" in ran.stdout
