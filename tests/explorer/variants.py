"""Task groups, computed races, chosen ids, shared updates, sent events, calendars, and the campaign that adds them."""

from random import Random

from tests.explorer.constructs import (
    Child,
    Compound,
    Construct,
    Deadline,
    First,
    OnInterrupt,
    Parallel,
    Raise,
    Repairable,
    Sleep,
    construct,
)
from tests.explorer.extension import Extension


@construct
class Count(Construct):
    """Changes a number, a list and a dict that all branches of its workflow share."""

    setup = (
        "done, order, places = 0, [], {}",
        "def count(site: int) -> str:",
        "    nonlocal done",
        "    done += 1",
        "    order.append(site)",
        "    places[site] = done",
        '    return f"{done} {len(order)} {len(places)}"',
    )

    def write(self, site, to):
        to.mark(site, "counted", f"count({site.number})")


@construct
class Emit(Construct):
    """Sends `mail`, which nothing receives, to the key or to the run whose id is the key."""

    method: str = "send"

    def write(self, site, to):
        to.mark(site, "sent", f"mail.{self.method}(key, {site.call})")


class SleepByCalendar(Sleep):
    """Lasts as long as `Sleep`, because every day is a working day, and it counts one from yesterday."""

    def write(self, site, to):
        start = f"datetime.now(UTC) + timedelta(days=-1, seconds={self.timers_s(site)[0]})"
        to.line("assert office.is_working_day(datetime.now(UTC))")
        to.mark(site, "returned", f"sleep(office.after(days=1, start={start}))")


class NamedChild(Child):
    def called(self, site):
        return f'child_{site.number}.options(id="site-{site.number}")'


class ReusedId(NamedChild):
    """Calls its child again with the id that the first call has taken, and then with an invalid one."""

    def write(self, site, to):
        super().write(site, to)
        with to.indented("try:"):
            to.mark(site, "reused", f"{'await ' * site.is_async}{self.called(site)}(scope, key)")
        with to.indented("except ChildNotStarted:"):
            to.mark(site, "refused")
        with to.indented("try:"):
            call = f"child_{site.number}.options(id=key.center(99))(scope, key)"
            to.mark(site, "reused", f"{'await ' * site.is_async}{call}")
        with to.indented("except InvalidChildId:"):
            to.line("pass")


class FirstOfItems(First):
    """All branches are one function, which gets their index."""

    def write(self, site, to):
        names = self.write_branches(site, to)
        chosen = " else ".join([*(f"{name}() if index == {n}" for n, name in enumerate(names[:-1])), f"{names[-1]}()"])
        to.mark(site, "won", f"first(*(lambda index=index: {chosen} for index in range({len(names)})))")


class Tasks(Parallel):
    """An `asyncio.TaskGroup`. It cannot stand in a `first`, whose functions are not async."""

    is_async = True

    def write(self, site, to):
        names, tasks = self.write_branches(site, to), f"tasks_{site.number}"
        with to.indented("async with asyncio.TaskGroup() as group:", site):
            to.line(f"{tasks} = [{', '.join(f'group.create_task({name}())' for name in names)}]")
        to.mark(site, "joined", f"[each.result() for each in {tasks}]")


class StoredCalls(Parallel):
    """A list of coroutines that is gathered. Like `Tasks`, it cannot stand in a `first`."""

    is_async = True

    def write(self, site, to):
        names, calls = self.write_branches(site, to), f"calls_{site.number}"
        to.line(f"{calls} = [{', '.join(f'{name}()' for name in names)}]")
        with to.indented(f"if await asyncio.gather(*{calls}):", site):
            to.mark(site, "joined")


class Bounded(Parallel):
    """Gathered coroutines that take turns at a semaphore."""

    is_async = True

    def write(self, site, to):
        names, slots, bounded = self.write_branches(site, to), f"slots_{site.number}", f"bounded_{site.number}"
        to.line(f"{slots} = asyncio.Semaphore()")
        with to.indented(f"async def {bounded}(branch) -> int:"), to.indented(f"async with {slots}:", site):
            to.line("return await branch()")
        with to.indented(f"if await asyncio.gather({', '.join(f'{bounded}({name})' for name in names)}):", site):
            to.mark(site, "joined")


class CreatedTasks(Parallel):
    """A function that waits for all its `asyncio.create_task`s, and then raises the first exception among them."""

    is_async = True

    def write(self, site, to):
        names = self.write_branches(site, to)
        with to.indented(f"async def join_{site.number}() -> None:"):
            to.line(f"tasks = [{', '.join(f'asyncio.create_task({name}())' for name in names)}]", site)
            to.line("await asyncio.gather(*tasks, return_exceptions=True)", site)
            to.mark(site, "joined", "[each.result() for each in tasks]")
        to.line(f"await join_{site.number}()")


class Varied(Extension):
    """Another campaign, in whose workflows most groups and children are variants, and some statements count or send."""

    addition = "variants"

    def workflow(self, job):
        return _varied(self.plain.workflow(job), Random(f"variants {job}"), is_racing=False)


_VARIANTS = {Child: NamedChild, First: FirstOfItems, Parallel: Tasks}


def _varied(block, random, is_racing):
    found = []
    for each in block:
        if isinstance(each, Compound):
            kind = _VARIANTS.get(type(each), type(each)) if random.random() < 0.8 else type(each)
            blocks = [_varied(inner, random, is_racing or isinstance(each, First)) for inner in each.blocks]
            if kind is Tasks:
                kind = type(each) if is_racing else random.choice((Tasks, Tasks, StoredCalls, Bounded, CreatedTasks))
            elif kind is NamedChild:
                kind = random.choice((ReusedId, NamedChild))
            each = kind(*blocks)
        elif type(each) is Sleep:
            each = SleepByCalendar()
        found.append(each)
        if not isinstance(each, Deadline | OnInterrupt | Repairable | Raise) and random.random() < 0.6:
            place = len(found) - random.randint(0, 1)
            found.insert(place, random.choice((Count(), Count(), Emit(), Emit("interrupt"))))
    return tuple(found)
