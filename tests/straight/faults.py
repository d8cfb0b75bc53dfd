"""Plants faults in a machine, which the oracle must notice."""

from contextlib import suppress

from konik.statemachine.registry import METHODS
from konik.testing.engine import Engine


def put(engine, *names):
    engine.apply(*(engine.command("PutTaskDef", METHODS["PutTaskDef"].request(name=name)) for name in names))


def plant(machine, fault):
    """Calls `fault` at the end of each command, with the machine, the entry's progress and the command's outputs."""
    run = machine._calls.run

    def faulty(progress, command, results):
        outputs = list(run(progress, command, results))
        fault(machine, progress, outputs)
        return outputs

    machine._calls.run = faulty


def increase(counter):
    return lambda machine, progress, outputs: setattr(progress, counter, getattr(progress, counter) + 1)


def swallow_a_difference():
    engine = Engine()
    plant(engine.machine, increase("work"))
    with suppress(BaseException):
        put(engine, "ship")
