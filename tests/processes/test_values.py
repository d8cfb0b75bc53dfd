"""Values and masks on a real node, where the cluster checks and stores them."""

import asyncio
from dataclasses import dataclass, field
from datetime import datetime
from typing import Annotated
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import pytest
import pytest_asyncio
from littlehorse.workflow import Workflow, WorkflowThread

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.api.pb.user_task_pb2 import UserTaskDef
from konik.sdk import Client, Event, Run, Task, Var, Worker, ask, struct, task, wf_run_id, workflow
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.forms import form_definition
from tests.processes.client_clusters import client_cluster

pytestmark = [pytest.mark.slow, pytest.mark.asyncio]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with client_cluster(tmp_path_factory.mktemp("node"), size=1) as cluster:
        yield cluster.bootstrap()


@pytest_asyncio.fixture
async def client(cluster):
    async with Client(cluster.addresses) as client:
        yield client


@struct
@dataclass
class Slot:
    starts_at: datetime
    rooms: set[int]


@dataclass
class Guest:
    name: str


@dataclass
class Speaker(Guest):
    slides: bytes


@dataclass
class Review:
    limit: int | None = 500
    id: UUID = field(default_factory=uuid4)


arrived = Event("arrived", Guest)


@task
def book(slot: Slot, guest: Guest) -> tuple[Slot, Guest]:
    return slot, guest


@workflow
def conference(at: datetime) -> tuple[Slot, Guest]:
    return book(Slot(at, {2, 1}), arrived.wait("gate"))


async def test_a_zone_a_struct_and_a_subclass_pass_through_a_run(client):
    at, speaker = datetime(2026, 10, 25, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin")), Speaker("Ada", b"\xff")
    await conference.register(client)
    async with Worker(client, [book]):
        run = await client.start(conference, at)
        await client.send(arrived, "gate", speaker)
        slot, guest = await run.result()
    assert (slot, guest) == (Slot(at, {1, 2}), speaker)
    assert (slot.starts_at.tzinfo, slot.starts_at.fold) == (at.tzinfo, 1)


@workflow
def reviewed() -> Review:
    return ask(Review, group="finance")


async def answer(client, run, form):
    while not await client.forms(run):
        await asyncio.sleep(0.01)
    await client.answer(run, form, "ada")


async def test_none_in_a_form_stays_none(client):
    await reviewed.register(client)
    run, form = await client.start(reviewed), Review(None)
    await answer(client, run.id, form)
    assert await run.result() == form


def asks(thread: WorkflowThread) -> None:
    thread.assign_user_task("review", user_group="finance")


async def test_a_wf_spec_without_programs_still_accepts_a_form_with_none(client):
    await client.call("PutUserTaskDef", form_definition(Review), UserTaskDef)
    built = Workflow("built", asks).compile()
    await client.put_wf_spec(PutWfSpecRequest.FromString(built.SerializeToString()))
    run = await client.run_wf("built")
    await answer(client, run.id.id, Review(None))
    assert await client.forms(wf_run_id_text(run.id)) == []


@workflow
def echo(review: Review) -> Review:
    return review


async def test_a_field_that_an_input_leaves_out_gets_a_value_from_its_factory(client):
    await echo.register(client)
    run = await client.run_wf("echo", {"review": {}})
    review = await Run(client, run.id, Review).result()
    assert (review.limit, review.id.version) == (500, 4)


@dataclass
class Login:
    password: Annotated[str, Var(masked=True)]


@task
def renew(login: Login) -> Login:
    """Its TaskDef exists already, without masks and without this description."""
    return Login(login.password + "!")


@workflow
def renews(login: Login) -> Login:
    return renew(login)


async def test_a_task_that_was_registered_without_masks_gets_them(client):
    def as_registered_before(login: dict) -> dict: ...

    await client.put_task_def(Task(as_registered_before, "renew").definition())
    await renews.register(client)
    async with Worker(client, [renew]):
        run = await client.start(renews, Login("hunter2"))
        assert (await run.ended()).status == COMPLETED
    tasks = await client.call("ListTaskRuns", ListTaskRunsRequest(wf_run_id=wf_run_id(run.id)), TaskRunList)
    assert len(tasks.results) == 1 and "hunter2" not in str(tasks)
