# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Finds the steps that a switch would repeat or skip, and the wait at which a round has had no effect yet."""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterator, Mapping
from itertools import combinations, product
from typing import Final, NamedTuple, TypeAlias

from konik.api.programs import tree
from konik.api.programs.steps.kinds import Kind
from konik.api.programs.steps.traits import TRAITS
from konik.api.programs.walker import Code, walk
from konik.statemachine.moves.analysis.rounds import permits
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.code import plain_name, shape
from konik.statemachine.moves.analysis.rounds.first_values import copied_name
from konik.statemachine.moves.analysis.rounds.graph import Point, with_branches
from konik.statemachine.moves.analysis.rounds.loops import Loop, Version, source_order, steps_in
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.dataflow import OUTCOME
from konik.statemachine.plan.labels import Label, label

_UpdateTest: TypeAlias = Callable[[Point, list[Point]], bool]

_ZONES: Final = ("before the loop", "in the loop", "after the loop")


class _Call(NamedTuple):
    """A step of a round, with the waits on each side of it. They are counted in all, by label, and by their code."""

    step: Point
    name: str
    shape: str
    earlier: Counter[Hashable]
    later: Counter[Hashable]


class _Run(NamedTuple):
    """A whole run, seen as one round of its parent's loop or of a chain of restarts."""

    version: Version
    head: Point
    body: dict[Point, None]
    steps: list[Point]


def whole(version: Version) -> _Run:
    points = version.graph.points
    return _Run(version, points[0], dict.fromkeys(points), steps_in(points))


def crossings(
    old: Loop | _Run, new: Loop | _Run, old_children: Mapping[str, Plan], new_children: Mapping[str, Plan]
) -> Iterator[Remark]:
    """Yields a consent for each step that has moved to the other side of a wait.

    The steps of the given children count as their parent's.
    """
    (olds, _), (news, _) = _calls(old, old_children), _calls(new, new_children)
    old.version.budget.spend(len(olds) * len(news) // 3)

    def crossing(before: _Call, after: _Call) -> list[Remark]:
        old.version.budget.spend(8 + sum(len(each.earlier) + len(each.later) for each in (before, after)))
        return _crossing(before, after)

    for field, may_cross in product(("shape", "name"), (False, True)):
        for before in list(olds):
            same = (each for each in news if getattr(each, field) == getattr(before, field))
            if after := next((each for each in same if may_cross or not crossing(before, each)), None):
                olds.remove(before)
                news.remove(after)
                yield from crossing(before, after)
    # A removed step may have a new name. If some new steps have its arguments, it is one of those.
    arguments = [_arguments(each.step) for each in news]
    for before in olds:
        own = before.step.code and _arguments(before.step)
        for after in [each for each, its in zip(news, arguments, strict=True) if its == own] or news:
            # `periods.py` follows a step into or out of a child, so that needs no guess.
            if (before.step.node.kind == Kind.RUN_CHILD_WF) == (after.step.node.kind == Kind.RUN_CHILD_WF):
                yield from crossing(before, after)


def _arguments(step: Point) -> str:
    return shape(step.code)


def _crossing(old: _Call, new: _Call) -> list[Remark]:
    subject = new.name if old.name == new.name else f"{new.name}, which may replace {old.name},"
    if (old.earlier - new.earlier) & (new.later - old.later):
        kind, side, effect = "again", "before", "run it twice in one period"
    elif (new.earlier - old.earlier) & (old.later - new.later):
        kind, side, effect = "skip", "after", "leave it out for one period"
    else:
        return []
    text = f"{subject} now comes {side} the wait, so the switch would {effect}"
    return [Remark(text, new.step.place, f"{kind}:{new.name}")]


def _calls(loop: Loop | _Run, children: Mapping[str, Plan], depth: int = 0) -> tuple[list[_Call], Counter[Hashable]]:
    """Also returns all waits of the round."""
    version, calls, waits = loop.version, list[tuple[Point, _Call]](), dict[Point, Counter[Hashable]]()

    def counted(wait: Point) -> Counter[Hashable]:
        return Counter(("all", label(wait.node.node), version.shape(wait)))

    for step in loop.steps:
        start = step.node.node.run_child_wf
        if child := children.get(start.wf_spec_name):
            version.budget.spend(len(children), depth)
            others = {name: each for name, each in children.items() if each is not child}  # It may start itself.
            its_calls, its_waits = _calls(whole(Version(child, frozenset(), version.budget)), others, depth + 4)
            calls += ((step, each) for each in its_calls)
            if its_waits and not start.detached:
                waits[step] = its_waits
        elif step.node.traits.has_effect:
            calls.append((step, _Call(step, label(step.node.node).name, version.shape(step), Counter(), Counter())))
        if step.node.traits.passes_time:
            waits[step] = counted(step)
    if not (waits or children):  # The time may pass in a child whose code is not known here.
        waits = {each: counted(each) for each in loop.steps if each.node.kind == Kind.WAIT_FOR_CHILD_WF}
    owners = {each: point for point in loop.body for each in with_branches([point])}
    branches = {each: branch for x in loop.body for branch in x.branches for each in with_branches(branch.points)}
    connected = {
        wait: version.graph.reach([owners[wait]], lambda point: _in_round(loop, point.successors))
        | version.graph.reach([owners[wait]], lambda point: _in_round(loop, version.graph.predecessors[point]))
        for wait in waits
    }
    for (step, call), wait in product(calls, waits):
        version.budget.spend(2 + len(waits[wait]))
        if wait is not step and owners[step] in connected[wait]:
            is_concurrent = owners[wait] is owners[step] and branches[wait] is not branches[step]
            is_earlier = not is_concurrent and source_order(wait) < source_order(step)
            (call.earlier if is_earlier else call.later).update(waits[wait])
    return [call for _, call in calls], Counter(key for each in waits.values() for key in each.elements())


def _is_update(point: Point, writers: list[Point]) -> bool:
    """`n += step()` begins with a copy of `n` into a temporary, which is no use."""
    is_operand = bool(copied_name(point)) and not any(map(plain_name, point.writes))
    return point in writers or (is_operand and any(point.writes & each.reads for each in writers))


def crossed_assignments(
    old: Loop, source: str, new: Loop, name: str, is_update: _UpdateTest = _is_update
) -> Iterator[Remark]:
    """Yields a consent if an assignment has crossed a use, as from `n += 1; bill(n)` to `bill(n); n += 1`."""
    if not (old.changes_in_round(source) or new.changes_in_round(name)):
        return
    olds, news = _uses(old, source, is_update), _uses(new, name, is_update)
    # A use that is edited as well has no equal, so it is compared with all that are gone.
    gone = defaultdict[str, dict[tuple[bool, bool], str]](dict)
    for part, code in (key for key in olds if key not in news):
        gone[part] |= olds[part, code]
    for (part, code), after in news.items():
        match list(olds.get((part, code), gone[part])), list(after):
            case [(True, False)], [(False, True)]:
                kind, side, effect = "again", "after", "give it one value twice"
            case [(False, True)], [(True, False)]:
                kind, side, effect = "skip", "before", "leave out one value"
            case _:
                continue
        subject = plain_name(name) + part
        text = f"`{subject}` is now assigned {side} this line reads it, so the switch would {effect}"
        yield Remark(text, next(iter(after.values())), f"{kind}:{subject}")


def _uses(loop: Loop, name: str, is_update: _UpdateTest) -> dict[tuple[str, str], dict[tuple[bool, bool], str]]:
    """Returns the places that read the variable or a part of it.

    They are grouped by that part and their code, and then by whether the round assigns the part earlier and later.
    """
    version, graph = loop.version, loop.version.graph
    writers = defaultdict[str, list[Point]](list)
    changers = version.changers(name)
    version.budget.spend(len(loop.body) // 10)
    for point in (each for each in loop.body if changers >> each.number & 1):
        if not point.is_idle and version.affects(version.changes([point]), name, loop.head):
            if name in point.writes:
                writers[""].append(point)
            elif isinstance(point.code, tree.Assign) and (part := _part(point.code.target)):
                writers[part].append(point)
    found = defaultdict[tuple[str, str], dict[tuple[bool, bool], str]](dict)
    for part, points in writers.items():
        later = graph.reach(points, lambda point: _in_round(loop, point.successors))
        earlier = graph.reach(points, lambda point: _in_round(loop, graph.predecessors[point]))
        for point in (each for each in earlier | later if name in each.reads):
            if is_update(point, points):
                continue
            key = part, version.shape(point, name.__eq__)
            forms = list(walk([each.code for each in with_branches([point])]))
            if tree.Var(name) in forms and part in map(_part, forms):
                found[key][point in later, point in earlier] = point.place
    return found


def _part(form: Code) -> str:
    """Returns `.total` for `state.total` and `state["total"]`, and otherwise ""."""
    match form:
        case tree.Attribute(_, part) | tree.Item(_, str(part)):
            return f".{part}"
    return ""


def _in_round(loop: Loop | _Run, points: list[Point]) -> list[Point]:
    return [each for each in points if each in loop.body and each is not loop.head]


def abandoned_events(old: Loop, new: Loop) -> Iterator[Remark]:
    """Yields a note if the old round may never end, because clients no longer send its event."""
    known = {label(each.node.node) for each in steps_in(new.version.points)}
    for step in old.body:
        waits = steps_in([step])
        if waits and all(x.node.kind == Kind.EXTERNAL_EVENT and label(x.node.node) not in known for x in waits):
            text = f"the new code does not wait for {label(waits[0].node.node).name}"
            yield Remark(f"{text}, but a run at that wait switches only after it. Keep sending the event", step.place)


def moves(old: Loop, new: Loop) -> Iterator[Remark]:
    """Yields a consent for each step that has moved into, out of or past the loop, and a note for one added before."""
    olds, news = zones(old), zones(new)
    for ours, theirs in ((olds, news), (news, olds)):
        old.version.budget.spend(sum(x.size for key in ours if key not in theirs for zone in ours[key] for x in zone))
    removed = {_arguments(x): key for key in olds if key not in news for zone in olds[key] for x in zone if x.code}
    for key, after in news.items():
        renamed = (removed.get(_arguments(each)) for zone in after for each in zone)
        before = olds[key if key in olds else next(filter(None, renamed), key)]
        growth = [len(b) - len(a) for a, b in zip(before, after, strict=True)]
        found = []
        for first, second in combinations(range(len(_ZONES)), 2) if TRAITS[key.kind].has_effect else ():
            # One zone has lost such a step and another has gained one, so it has moved between them.
            if growth[first] * growth[second] < 0:
                source, target = (first, second) if growth[first] < 0 else (second, first)
                kind, effect = ("again", "repeat it") if source < target else ("skip", "miss it")
                text = (
                    f"{key.name} was {_ZONES[source]} and is now {_ZONES[target]}, so a run that switches may {effect}"
                )
                found.append(Remark(text, after[target][-1].place, f"{kind}:{key.name}"))
        if not found and growth[0] > 0 and not TRAITS[key.kind].is_auxiliary:
            text = f"{key.name} is new before the loop, so a run that switches does not take that step"
            found.append(Remark(text, after[0][-1].place))
        yield from found


def zones(loop: Loop) -> dict[Label, list[list[Point]]]:
    """Returns the steps of each label in the three zones."""
    found = defaultdict[Label, list[list[Point]]](lambda: [[] for _ in _ZONES])
    inside = {each.node.name for each in loop.steps}
    first = source_order(loop.steps[0])
    past = {each.node.name for each in steps_in(loop.past)}
    for step in steps_in(each for each in loop.version.graph.points if each in loop.past or each in loop.future):
        loop.version.budget.spend(10)
        is_before = step.node.name in past and source_order(step) < first
        found[label(step.node.node)][1 if step.node.name in inside else 0 if is_before else 2].append(step)
    return found


def first_waits(old: Loop, new: Loop) -> dict[str, str]:
    """Returns `Carry.waits`."""
    before, after = _first_step(old, old.head), _first_step(new, new.head)
    if before is None or after is None:
        return {}
    labels = [{label(each.node.node) for each in steps_in([step])} for step in (before, after)]
    # A branch with a second step may be past its wait.
    is_idle = all(steps_in(each.points) == [_first_step(old, each.points[0])] for each in before.branches)
    has_only_waits = all(TRAITS[each.kind].is_pure_wait for each in labels[0] | labels[1])
    are_races = all(not x.branches or x.node.node.start_multiple_threads.group.first for x in (before, after))
    # A run can give up its first step only if that has had no effect, and the new code waits for the same thing.
    is_replaceable = is_idle and has_only_waits and are_races and labels[0] & labels[1]
    # A wait that must first get a permit begins only then, so its timer would lose its start.
    needed = permits.described(new, after.node.node.blocks)
    has_permits = not needed or needed == permits.described(old, before.node.node.blocks)
    return {before.node.name: after.node.name} if is_replaceable and has_permits else {}


def _first_step(loop: Loop, start: Point) -> Point | None:
    """Returns the only step that can follow, if the code up to it changes nothing that outlasts the round."""
    version = loop.version

    def onward(point: Point) -> list[Point]:
        return [] if point.kind == "step" else [x for x in point.following if x in loop.body or start is not loop.head]

    points = version.graph.reach([start], onward)
    for point in points:
        if point.kind == "head" and point is not start:
            return None
        assigned = set() if point.branches else point.writes - {OUTCOME}
        if any(name in loop.live or not name.startswith("%") for name in assigned):
            return None
        if version.objects.mutated[point] and not point.branches:
            return None
    steps = [each for each in points if each.kind == "step"]
    return steps[0] if len(steps) == 1 else None
