"""A workflow in which a board votes."""

from dataclasses import dataclass

from konik.sdk import Assignment, Masked, ask, task, workflow
from konik.testing import Cluster
from tests.durations import DAY


@dataclass
class Vote:
    is_approved: bool
    remark: str = ""
    pin: Masked[str] = ""


@task
def tell(form: Assignment) -> None:
    pass


def has_two(votes) -> bool:
    return len(votes) == 2


@workflow
def board(count: int = 3) -> list[str]:
    votes = ask.several(Vote, group="board", count=count, until=has_two, notify=tell, comments=True, deadline=9 * DAY)
    return [f"{vote.user}: {[comment.text for comment in vote.comments]}" for vote in votes]


def opened(flow=board, *inputs):
    kit = Cluster(flow)
    run = kit.start(flow, *inputs)
    (row,) = kit.inbox().forms
    return kit, run, row.id
