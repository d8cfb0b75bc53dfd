"""Batches, polls, callbacks, sign-offs, published events and spawned runs, and the campaign that adds them."""

from dataclasses import replace
from random import Random

from tests.explorer.constructs import Child, Compound, Construct, First, Form, RetriedTask, Sleep, Task, Wait, construct
from tests.explorer.extension import Extension


@construct
class Collect(Wait):
    """A batch of up to three events. All its waits have the same timeout."""

    event: str = "queued"
    has_timeout: bool = True

    def write(self, site, to):
        time = f"timedelta(seconds={self.timers_s(site)[0]})"
        batch = f"{self.event}.collect(key, up_to=3, quiet={time}, timeout={time})"
        with to.indented(f"for item_{site.number} in {batch}:", site):
            to.mark(site, "received", f"item_{site.number}")


@construct
class Poll(Wait):
    """A wait with a timeout of zero."""

    def timers_s(self, site):
        return (0,)


@construct
class Yield(Sleep):
    """A sleep of no time."""

    def timers_s(self, site):
        return (0,)


@construct
class CalledBack(RetriedTask):
    """Its attempts write to a stream, and are finished with their tokens (`stimuli.py`)."""

    def write(self, site, to):
        to.mark(site, "returned", f"deferred({site.call})")


@construct
class SignOff(Form):
    """A form under the rules of four eyes. It escalates when it reminds. Each call is answered under its own name."""

    def write(self, site, to):
        to.line(f"stage({site.call})")
        content = f"title={site.call}, show=key, initial=Approval(key), due=timedelta(seconds=1), comments=True"
        key = None if site.inside(Child) else "signers"  # A child with one form cannot have a key.
        options = f"{content}, exclude=[started_by()], distinct={key!r}, {self.actions(site)}{to.correction('notes')}"
        to.mark(site, "returned", f"ask.answer(Approval, {self.assignee(site)}, {options}).user")

    def assignee(self, site):
        return 'group="sales"'

    def actions(self, site):
        time = f"timedelta(seconds={self.timers_s(site)[0]})"
        return f'reminders=[reminder({time}, remind, {site.call})], escalate=[reassign({time}, group="heads")]'


@construct
class Announced(SignOff):
    """Its one call is its notification."""

    def timers_s(self, site):
        return (0,)

    def actions(self, site):
        return "notify=announce"


@construct
class Invited(Announced):
    """A guest's form. The guest's address is the name of its call."""

    def assignee(self, site):
        return f"guest={site.call}"


@construct
class Votes(Form):
    """Two seats, of which the first answer closes the other."""

    def timers_s(self, site):
        return ()

    def write(self, site, to):
        options = f"count=2, until=lambda given: True{to.correction('title')}"
        to.mark(site, "returned", f'ask.several(Approval, group="sales", {options})[0].user')


@construct
class Ballots(Votes):
    """A vote of three, which escalates to one person and then runs out. A call answers one seat at most.

    It is not secret, because that would mask the log lines from which the ledger reads its marks.
    """

    def timers_s(self, site):
        return (2, 3)

    def write(self, site, to):
        escalation, deadline = (f"timedelta(seconds={seconds})" for seconds in self.timers_s(site))
        options = f'escalate=[reassign({escalation}, user="chair")], deadline={deadline}'
        with to.indented("try:", site):
            to.line(f'ask.several(Approval, group="sales", count=3, {options})', site)
        with to.indented(f"except TimeoutError as error_{site.number}:", site):
            to.mark(site, "lapsed", f"len(error_{site.number}.answers)")


@construct
class Publish(Construct):
    def write(self, site, to):
        to.mark(site, "published", f'news.throw({site.call} + " " + run_id())')


@construct
class Spawn(Construct):
    def write(self, site, to):
        to.line(f"spawn(bystander, {site.call})", site)
        to.mark(site, "spawned")


class Exchanging(Extension):
    """Another campaign, in whose workflows most waits and tasks are those of this module."""

    addition = "exchanges"

    def workflow(self, job):
        random = Random(f"exchanges {job}")
        workflow = _exchanged(self.plain.workflow(job), random, is_racing=False)
        return tuple(map(_with_fresh_events, workflow)) if random.random() < 0.35 else workflow


def _with_fresh_events(statement):
    """Makes each wait use the event that has `before_run=False`."""
    if isinstance(statement, Compound):
        return type(statement)(*(map(_with_fresh_events, block) for block in statement.blocks))
    return replace(statement, event="fresh") if isinstance(statement, Wait) else statement


def _exchanged(block, random, is_racing):
    found = []
    for each in block:
        if isinstance(each, Compound):
            races = isinstance(each, First) or (is_racing and not isinstance(each, Child))
            found.append(type(each)(*(_exchanged(inner, random, races) for inner in each.blocks)))
        else:
            found += random.choice(_replacements(each, is_racing))
    return tuple(found)


def _replacements(statement, is_racing):
    if isinstance(statement, Wait):
        polls = [[Poll(statement.event)], [First([statement], [Yield()])], [First([Yield()], [statement])]]
        batches = [[Collect()], [Collect(), Task()]] * 3
        # The compiler refuses a `collect` directly in a branch of `first`.
        return [[statement], *polls, *([Child(each)] if is_racing else each for each in batches)]
    if isinstance(statement, Task | RetriedTask):
        return [[statement], [CalledBack()], [CalledBack()]]
    if isinstance(statement, Form | Sleep):
        sign_offs = [[SignOff(), Announced()], [Announced(), SignOff()], [Invited(), SignOff()], [Votes()], [Ballots()]]
        return [[statement, statement], [statement, Publish()], [statement, Spawn()], *sign_offs]
    return [[statement]]
