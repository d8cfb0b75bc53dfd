"""Mutants of the laws about events, holding and stuck runs. A script of the explorer notices each."""

from tests.mutants.mutant import Mutant

SCRIPT = "explorer/test_event_scripts.py::test_the_laws_hold_in_a_script"

MUTANTS = (
    Mutant(
        "an event that a held run has not taken returns to its key",
        "konik.statemachine.runs.events.queues",
        "    elif holders:\n        loans.begin(context, event, offer, holders)",
        "    elif holders:\n        pass",
        SCRIPT + "[held-event]",
    ),
    Mutant(
        "a wait that is aborted takes no event",
        "konik.statemachine.engines.python.live.steps.waits",
        "(_is_overruled(at) and _leaves_events(at))",
        "False",
        SCRIPT + "[aborted-wait]",
    ),
    Mutant(
        "an interrupt waits for the start of its run",
        "konik.statemachine.engines.python.live.states",
        "interrupts.on_start(run)",
        "pass",
        SCRIPT + "[early-interrupt]",
    ),
    Mutant(
        "a dropped interrupt has a reason",
        "konik.statemachine.engines.python.live.scheduling.threads",
        "drops.drop(run.context, id, reason)",
        "pass",
        SCRIPT + "[dropped-interrupt]",
    ),
    Mutant(
        "a key remembers the id of an event that a run has taken",
        "konik.statemachine.runs.events.offers",
        "    waiting.sent_guid = offer.sent_guid\n",
        "",
        SCRIPT + "[repeated-id]",
    ),
    Mutant(
        "held threads move in the order of their arrivals",
        "konik.statemachine.engines.python.live.holds",
        "if not is_urgent and not at.node_run.has_turn:",
        "if False:",
        SCRIPT + "[race]",
    ),
    Mutant(
        "a deferred turn keeps its order",
        "konik.statemachine.messages",
        "place = _ORDERED + order",
        "pass",
        SCRIPT + "[small-batches]",
    ),
    Mutant(
        "a wait that begins during a broadcast does not get its event",
        "konik.statemachine.runs.events.broadcasts",
        "waiter.missed_broadcast = queue.broadcast.id",
        "pass",
        "workflows/test_late_waiters.py::test_a_wait_that_begins_during_a_broadcast_does_not_get_its_event",
    ),
    Mutant(
        "a stuck run is an incident",
        "konik.statemachine.engines.python.scheduler",
        "stalls.watch(run)",
        "pass",
        SCRIPT + "[stuck]",
    ),
    Mutant(
        "only a thread that is at work saves the review for a stall",
        "konik.statemachine.engines.python.live.repairs.stalls",
        "return not may_need_permit and _is_at_work(at)",
        "return True",
        "workflows/branches/test_many_waiters.py::test_a_fan_out_is_stuck_when_its_last_step_has_finished",
    ),
    Mutant(
        "a gather continues when its first thread has passed the gate",
        "konik.statemachine.engines.python.scheduler",
        "group.is_first_at_gate(at)",
        "False",
        "workflows/branches/test_many_waiters.py::test_a_gather_starts_all_its_calls_after_earlier_tasks",
    ),
)
