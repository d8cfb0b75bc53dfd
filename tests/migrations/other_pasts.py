"""The reasons for which a moved run has no twin, because the new code would have had another past."""

import re
from math import inf

from konik.api.pb.enums_pb2 import ERROR
from konik.api.pb.retracing_pb2 import Seeds
from tests.migrations.allowed_stays import first_changed_stage
from tests.migrations.cluster import arguments_of, is_live
from tests.migrations.moments import subject_of, terms_of
from tests.migrations.records import place


def _until(moment, time_ms):
    """Returns the attempts up to a rewind, and the steps that are abandoned, which a move does not judge."""
    records = moment.records
    steps = [each for each in records["PART_NODE_RUN"] if place(each.id) in records.abandoned]
    attempts = [each for each in moment.calls if each.time_ms <= time_ms]
    return attempts, [(each.end_time, subject_of(records, each), terms_of(records, each)) for each in steps]


def has_replaced_draws(old, new, records):
    """The manual's exception to law 11, by which no random value is used twice. A refactoring must not need it."""
    has_new_seed = any(Seeds.FromString(raw).generation for _, raw in records["PART_SEEDS"])
    return has_new_seed and first_changed_stage(old, new) != inf


def has_other_holds(old, new, verdict):
    periods = [re.findall(r"hold_failures=.*?\)", each.source) for each in (old, new)]
    return periods[0] != periods[1] or any(re.search("deadline.* hold", each.text) for each in verdict.findings)


def fixed_failures(before, after, lifts):
    """Returns the failed steps that the move has given up or caught. With `lifts`, a hold that is gone was caught."""
    given_up = after.abandoned - before.abandoned
    caught = {(run, thread, position - 1) for run, thread, position in given_up - before.steps.keys()}
    had, has = ({at for at, step in each.steps.items() if step.HasField("hold")} for each in (before, after))
    places = given_up | caught | (had - has if lifts else set())
    fixed = [step for at, step in before.steps.items() if step.failures and at in places]
    return fixed + [step for step in before.steps.values() if any(_has_delayed(step, each) for each in fixed)]


def _has_delayed(held, failed):
    """Whether a step has held the failure until its time was over, before a parent or `finally` raised it again."""
    is_earlier = held.hold.outcome == held.hold.EXPIRED and held.hold.until.seconds <= failed.end_time.seconds
    return is_earlier and held.failures[0].failure_name == failed.failures[0].failure_name


def is_old(failed, cluster):
    """Whether time has passed since the failure, or an operator has paused the run or set a variable."""
    # A deadline that ends a hold is a second failure, and replaces the end time of the first.
    if (failed.arrival_time if failed.failures[1:] else failed.end_time).ToMilliseconds() < cluster.engine.now_ms:
        return True
    commands = {name for (time_s, name, *_), status in cluster.answers if (time_s, status) == (cluster.now_s, "OK")}
    return not commands.isdisjoint(("pause", "assign"))


def is_interrupted(failed, records):
    """Whether a handler is pausing the thread that holds an error of its code. Its next step then starts later."""
    if not failed.HasField("hold") or failed.failures[0].failure_name != "VAR_ERROR":
        return False
    (run,) = (each for each in records["PART_WF_RUN"] if each.id == failed.id.wf_run_id)
    threads = (each.thread_run for each in records["PART_INACTIVE_THREAD_RUN"] if each.id.wf_run_id == run.id)
    handlers = {each.number for each in threads if each.HasField("interrupt_trigger_id") and is_live(each)}
    firsts = (records.steps.get((run.id.id, each, 1)) for each in handlers.difference(run.concurrent_handlers))
    return any(each is not None and each.sequence > failed.sequence for each in firsts)


def is_overtaken(failed, records):
    """Whether other threads have taken steps during its hold, which in the twin come after the code that has failed."""
    return failed.HasField("hold") and any(each.sequence > failed.sequence for each in records.steps.values())


def retries_of_code(moment):
    """Returns the threads whose failed code has run again at a later time, each with that time."""
    return {
        (place(each.id)[:2], each.abandoned.time.seconds)
        for each in moment.records["PART_NODE_RUN"]
        if each.failures[:1] and each.failures[0].failure_name == "VAR_ERROR"
        if each.abandoned.time.seconds > each.end_time.seconds
    }


def why_no_twin(run, twin, has_waited):
    """Returns why the twin may have had another past than a run that moves, or None. Only the laws apply then."""
    if has_waited:
        return "the failure has waited for its fix"
    if retries_of_code(run) - retries_of_code(twin):
        return "code that the twin gets past has waited for its rescue"
    if rewinds := [time_s * 1000 for (time_s, name, *_), status in run.answers if (name, status) == ("rewind", "OK")]:
        if _until(run, rewinds[-1]) != _until(twin, rewinds[-1]):
            return "the steps before a rewind differ"
    for thread in sorted({at[:2] for at in run.records.steps}):
        ours, theirs = ([step for at, step in it.records.steps.items() if at[:2] == thread] for it in (run, twin))
        for one, other in zip(ours, theirs, strict=False):
            calls = run.records.call_of(one), twin.records.call_of(other)
            if terms_of(run.records, one) != terms_of(twin.records, other):
                if is_live(one) and one.WhichOneof("node_type") == other.WhichOneof("node_type"):
                    return "an open step would have advanced at other times"
                if all(calls) and arguments_of(calls[0].input_variables) == arguments_of(calls[1].input_variables):
                    return "a finished call would have had other options"
                if one.start_multiple_threads.group.count == other.start_multiple_threads.group.count > 0:
                    return "a finished group would have started its members at other times"
    return None


def has_repeated_cancelled_step(before, after, twin):
    """Whether the end of a failed run has cancelled a step that is open in the twin, and the move has started it again.

    That cancellation is a past outcome which the twin has not had, so only what the outside sees can be equal.
    """
    root, *_ = before["PART_WF_RUN"]
    threads = [each.thread_run for each in before["PART_INACTIVE_THREAD_RUN"]]
    of_handlers = [each.failure for each in threads if each.HasField("interrupt_trigger_id")]
    return root.status == ERROR and any(
        "Aborted" in step.failures[-1].classes or (at[1] == 0 and step.failures[-1] in of_handlers)
        for at, step in after.steps.items()
        if step.failures and at in before.steps and at in twin.steps and is_live(twin.steps[at])
        if any(each.kind == each.RESCUE for each in step.repairs[len(before.steps[at].repairs) :])
    )
