"""Draws a script for a generated workflow, by watching what one of its runs waits for."""

from konik.api.pb.enums_pb2 import HALTED
from tests.migrations.cluster import MOVE, has_just_failed, is_live

STIMULI_MAX = 12
CLOSING_ROUNDS_MAX = 4
GAPS_S = (0, 60, 60, 60, 120, 240)
"""Timers last whole minutes too, so they often tie with a stimulus."""
TIMER_S_MAX = 3_600

SENDERS = {
    "paid": "send",
    "queued": "send",
    "own": "interrupt",
    "poked": "interrupt",
    "nudged": "interrupt",
    "asked": "request",
}


def drawn(random, cluster, handled, upgrades=False):
    """Plays a script on a run that has just started, and returns it. It has a `MOVE` at every wait.

    `handled` has the events for which some version of the workflow has a handler. If the script `upgrades` the
    cluster, it does so before its first `MOVE`, which comes after some stimuli.
    """
    script, first_move = [], random.randint(1, 4) * upgrades

    def play(*stimulus):
        if stimulus[1] == MOVE and number < first_move:
            return
        script.append(stimulus)
        cluster.play([stimulus])

    for number in range(STIMULI_MAX):
        run, now_s = cluster.run(), cluster.now_s
        if upgrades and number == first_move:
            play(now_s, "upgrade", cluster.engine.machine.version)
        if has_just_failed(cluster, run):
            play(now_s, MOVE)
        if not is_live(run) and not (run.rescuable and random.random() < 0.9):
            break
        due_s = cluster.next_timer_s()
        options = _options(cluster, run, number, handled, has_timer=due_s - now_s < TIMER_S_MAX)
        (stimulus,) = random.choices([each for each, _ in options], [weight for _, weight in options])
        time_s = due_s if stimulus == ("wait",) else min(due_s, now_s + random.choice(GAPS_S))
        if time_s == due_s and random.random() < 0.7:
            stimulus = ("wait",)
        if is_live(run):
            play(now_s + (time_s - now_s) // 2, MOVE)
        play(time_s, *stimulus)
    return script


def _options(cluster, run, number, handled, has_timer):
    """Returns stimuli with their weights. One that nothing waits for may matter to another version."""
    if not is_live(run):
        return [(("rescue",), 4), (("rescue", True), 1), (("assign", "count", number), 1)]
    steps = [step for each in cluster.runs() if is_live(each) for step in cluster.steps(each.id) if is_live(step)]
    content = f"text{number}"
    awaited = {each.external_event.external_event_def_id.name for each in steps}
    weights = dict.fromkeys(("paid", "queued", "own"), 0.4) | dict.fromkeys(handled, 2.5) | dict.fromkeys(awaited, 6)
    return [
        *(((method, event, content), weights.get(event, 0)) for event, method in SENDERS.items()),
        (("answer", {"text": content}), 6 * any(each.HasField("user_task") for each in steps)),
        *((("report", index), 6 / len(cluster.in_flight)) for index in range(len(cluster.in_flight))),
        (("wait",), 4 * has_timer),
        (("resume",), 8) if run.status == HALTED else (("pause",), 0.9),
        (("rescue",), 8 * run.threads_held),
        *((("assign", name, number), 0.3 + 2 * run.threads_held) for name in ("count", "signals")),
        (("abort",), 0.5),
    ]


def close(cluster):
    """Sends everything that a run could wait for, so that it also takes the steps for which the script was not made."""
    for number in range(CLOSING_ROUNDS_MAX):
        if not is_live(run := cluster.run()):
            return
        content, now_s = f"last{number}", cluster.now_s
        script = [(now_s + 60, "resume")] * (run.status == HALTED)
        script += [(now_s + 60, "report")] * len(cluster.in_flight)
        script += [(now_s + 60, SENDERS[event], event, content) for event in ("paid", "queued", "own")]
        cluster.play([*script, (now_s + 60, "answer", {"text": content}), (now_s + 1_500, "wait")])
