"""How the parts of a node hear of each other: offices, connections, lost processes, replaced states."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any, NoReturn

import pytest
from google.protobuf.message import Message
from structlog.testing import capture_logs

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import ForgetNode, LoseNode, OfferTickets
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.security_pb2 import ACL_WORKFLOW, ALL_ACTIONS, Principal, Tenant
from konik.api.pb.task_requests_pb2 import PollTaskRequest
from konik.api.pb.task_run_pb2 import TaskRun
from konik.cluster import entries
from konik.cluster.callers.state_reader import QUERY_SECONDS
from konik.cluster.clock import MARGIN_MS
from konik.cluster.consensus.network import Peer
from konik.cluster.maintenance.leader_duties import FOUNDING_SECONDS_MAX
from konik.cluster.maintenance.member_view import SILENT_SECONDS_MAX
from konik.cluster.peers import frames
from konik.cluster.raft.membership import Membership
from konik.cluster.raft.messages import Entry
from konik.cluster.raft.roles import Role
from konik.cluster.replica.services import SessionEnded
from konik.cluster.store.errors import CorruptState, StoreError
from konik.statemachine.entry import Batch, CommandId, Delivery, Process, Result, TransactionOutput, ok
from konik.statemachine.registry import METHODS
from konik.statemachine.rejection import Code
from konik.statemachine.storage.tables import principal_key, tenant_key
from konik.statemachine.version import KNOWN
from tests.unit.cluster.hand_clock import HandClock
from tests.unit.cluster.replica.world import ME, OTHER, TERM, World


@pytest.fixture
def world(clock: HandClock) -> World:
    return World(clock)


def heard(clock: HandClock, match: int = 1) -> Any:
    return SimpleNamespace(match=match, heard=clock.monotonic())


def ask(world: World) -> None:
    request = PollTaskRequest(client_id="w")
    request.task_def_id.name = "work"
    world.services.callers.polls.open("default", lambda: None).ask(request)


def test_a_leader_begins_its_duties_once_its_own_first_entry_is_applied(world: World) -> None:
    world.become(Role.LEADER, "a")
    world.services.callers.proposer.submit_own("konik.M", b"")
    world.clock.advance()
    assert world.log == []
    world.log.append(b"")
    world.commit()
    assert "konik.ConfigureCluster" in world.methods() and "konik.M" in world.methods()


def test_a_term_that_is_over_before_its_first_entry_is_applied_begins_nothing(world: World) -> None:
    world.become(Role.LEADER, "a")
    world.become(Role.FOLLOWER, None, TERM + 1)
    world.log.append(b"")
    world.commit()
    assert len(world.log) == 1 and world.services.callers.proposer.leader_clock is None


def test_clients_are_told_where_another_node_leads_and_of_no_leader_else(world: World) -> None:
    assert world.services.leader_elsewhere is None
    world.follow("b")
    assert world.services.leader_elsewhere == "localhost:1"
    world.become(Role.FOLLOWER, None)
    assert world.services.leader_elsewhere is None
    world.lead()
    assert world.services.leader_elsewhere is None


def test_commands_go_out_again_when_the_connection_to_the_leader_is_new(world: World) -> None:
    world.follow()
    world.services.callers.proposer.submit_own("konik.M", b"")
    world.clock.advance()
    world.services.on_connection("b", False)
    world.services.on_connection("b", True)
    world.clock.advance()
    assert [frame[0] for peer, frame in world.frames] == [frames.COMMANDS, frames.CLOCK, frames.COMMANDS]


def test_a_peer_that_has_not_answered_this_leader_is_out_of_reach_whatever_its_connection_says(world: World) -> None:
    world.follow()
    world.others_command("konik.OfferTickets", OfferTickets(node="b", nonce=OTHER.nonce))
    world.hellos["b"] = Peer(b"x" * 16, KNOWN)  # left from an earlier process
    world.driver.core.progress = {"b": heard(world.clock, match=0)}
    world.become(Role.FOLLOWER, None)
    world.lead()
    world.clock.advance(1.0)
    assert "konik.ForgetNode" not in world.methods()


def test_a_leader_gives_clients_no_time_that_the_next_leader_may_not_have_reached(world: World) -> None:
    world.lead()
    logged_ms = world.services.machine.time_ms
    world.clock.advance(1.0)
    assert world.services.now_ms == logged_ms > 0
    world.clock.advance(3_599.0)
    assert world.services.now_ms == pytest.approx(world.clock.wall() * 1000 - MARGIN_MS, abs=1)


def test_a_peer_whose_connection_stands_and_that_is_silent_is_lost(world: World) -> None:
    world.lead()
    world.driver.core.progress = {"b": heard(world.clock)}
    world.log.append(entries.pack(Batch(KNOWN, world.services.now_ms, (CommandId("b", OTHER.nonce, 1),), ())))
    world.commit()
    for _ in range(10):
        world.driver.core.progress = {"b": heard(world.clock)}
        world.clock.advance(SILENT_SECONDS_MAX)
        world.commit()
    assert "konik.LoseNode" not in world.methods()
    world.clock.advance(SILENT_SECONDS_MAX + world.services.maintenance.duties.node_loss_seconds + 1.0)
    world.commit()
    assert "konik.LoseNode" in world.methods()


def test_a_node_that_was_lost_hands_in_its_tickets_again(world: World) -> None:
    world.follow()
    ask(world)
    world.others_command("konik.LoseNode", LoseNode(node=ME.node, nonce=ME.nonce))
    world.clock.advance(0.01)
    sent = [command.method for peer, frame in world.frames if frame[0] == frames.COMMANDS for command in frame[2]]
    assert sent == ["konik.WithdrawTickets"]
    assert world.fatal == []


def test_the_loss_of_another_node_is_nothing_to_this_one(world: World) -> None:
    world.follow()
    ask(world)
    world.others_command("konik.LoseNode", LoseNode(node="b", nonce=OTHER.nonce))
    sent = [command.method for peer, frame in world.frames if frame[0] == frames.COMMANDS for command in frame[2]]
    assert sent == ["konik.OfferTickets"]


def test_a_process_that_was_forgotten_by_mistake_must_start_anew(world: World) -> None:
    world.follow()
    world.others_command("konik.ForgetNode", ForgetNode(node=ME.node, nonce=ME.nonce))
    assert [type(error) for error in world.fatal] == [SessionEnded]


def test_an_installed_state_in_which_this_process_has_ended_is_as_fatal(world: World) -> None:
    world.follow()
    other = World(world.clock)
    other.others_command("konik.ForgetNode", ForgetNode(node=ME.node, nonce=ME.nonce))
    world.view.update(other.view)
    world.services.applier.installed(5, TERM)
    world.services.on_installed(5, TERM)
    assert [type(error) for error in world.fatal] == [SessionEnded]


def test_a_caller_whose_permissions_are_for_one_name_may_call_what_is_about_that(world: World) -> None:
    world.lead()
    anonymous = Principal()
    anonymous.global_acls.acls.add(resources=[ACL_WORKFLOW], allowed_actions=[ALL_ACTIONS], name="order")
    world.view.put(principal_key("anonymous"), anonymous.SerializeToString())

    def is_allowed(method: str, request: Message) -> bool:
        return (
            world.services.callers.reader.authorise(method, "default", "anonymous", request.SerializeToString()) is None
        )

    assert is_allowed("RunWf", RunWfRequest(wf_spec_name="order"))
    assert not is_allowed("RunWf", RunWfRequest(wf_spec_name="refund"))
    assert not is_allowed("GetWfRun", WfRunId(id="unknown"))


@pytest.mark.parametrize("read", ["authorise", "query"])
def test_a_replica_whose_damage_is_met_by_a_reader_stops(world: World, monkeypatch: Any, read: str) -> None:
    def get(key: bytes) -> bytes:
        raise CorruptState(f"the record of {key!r} is damaged")

    monkeypatch.setattr(world.view, "get", get)
    reads = {
        "authorise": lambda: world.services.callers.reader.authorise("GetWfRun", "default", "anonymous"),
        "query": lambda: world.services.callers.reader.query(
            "GetWfRun", "default", "anonymous", WfRunId(id="r").SerializeToString()
        ),
    }
    with pytest.raises(StoreError):
        reads[read]()
    assert [type(error) for error in world.fatal] == [CorruptState]


def test_a_defect_is_logged_with_its_entry_and_answered_when_another_node_has_met_it_too(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    def planted(context: object, request: object) -> NoReturn:
        raise AssertionError("planted")

    monkeypatch.setitem(METHODS, "konik.LoseNode", replace(METHODS["konik.LoseNode"], run=planted))
    world.lead()
    answers: list[Result] = []
    world.services.callers.proposer.submit_own("konik.LoseNode", b"", answers.append)
    world.clock.advance()
    entry = len(world.log)
    with capture_logs() as lines:
        world.services.applier.feed([Entry(entry, TERM, world.log[-1])])
        world.clock.advance()
    assert [(line["entry"], line["method"]) for line in lines] == [(entry, "konik.LoseNode")]
    assert answers == [] and world.services.applier.applied == entry - 1
    peer, (tag, *outcome, asks) = world.frames[-1]
    assert (peer, tag, asks) == ("b", frames.OUTCOME, True)
    world.services.on_peer_message("b", (tag, *outcome, False))
    world.clock.advance()
    assert [answer.code for answer in answers] == [Code.INTERNAL] and world.services.applier.applied == entry


@pytest.mark.parametrize("joins", [True, False])
def test_a_founder_dates_no_entry_until_a_majority_has_joined_or_it_gives_up(clock: HandClock, joins: bool) -> None:
    world = World(clock, admits=True, expected_nodes=5)
    world.lead()
    clock.advance(FOUNDING_SECONDS_MAX / 2)
    assert world.log == [b""]
    if joins:
        world.driver.core.membership = Membership.of("a", "b", "c")
    clock.advance(1 if joins else FOUNDING_SECONDS_MAX)
    assert "konik.ConfigureCluster" in world.methods()


def test_a_node_that_is_to_stop_stands_back(world: World) -> None:
    world.lead()
    assert world.services.prepare_to_stop()
    assert not world.driver.is_fit("a") and world.services.stopping


def test_a_stranger_cannot_make_a_node_hold_its_only_tenant_back(world: World) -> None:
    world.lead()
    world.view.put(tenant_key("other"), Tenant().SerializeToString())
    world.services.callers.reader.authorise("GetWfRun", "default", "anonymous")
    assert world.services.callers.reader.authorise("GetWfRun", "unheard-of", "anonymous") is not None
    assert world.services.callers.reader.authorise("Whoami", "other", "anonymous") is None
    assert not world.services.callers.contention.is_shared
    world.services.callers.reader.authorise("GetWfRun", "other", "anonymous")
    assert world.services.callers.contention.is_shared


@pytest.mark.parametrize(("method", "is_charged"), [("SearchWfRun", True), ("Whoami", False)])
def test_a_tenant_pays_for_the_time_of_queries_that_need_a_permission(
    world: World, monkeypatch: Any, method: str, is_charged: bool
) -> None:
    world.services.callers.query_time.spend("default", 1_000)
    for tenant in ("default", "other"):
        world.services.callers.contention.note(tenant)
    monkeypatch.setattr(world.services.machine, "query", lambda *call, **order: world.clock.advance(0.01))
    world.services.callers.reader.query(method, "default", "anonymous", b"")
    assert (world.services.callers.query_time.held_until("default") is not None) == is_charged


def test_a_query_is_overdue_after_some_milliseconds(world: World, monkeypatch: Any) -> None:
    told = []

    def slow(*call: object, is_overdue: Any, **options: bool) -> None:
        for _ in range(2):
            world.clock.advance(0.6 * QUERY_SECONDS)
            told.append(is_overdue())

    monkeypatch.setattr(world.services.machine, "query", slow)
    world.services.callers.reader.query("SearchWfRun", "default", "anonymous", b"")
    assert told == [False, True]


@pytest.mark.parametrize(("process", "is_first"), [(ME, True), (OTHER, False)])
def test_a_task_for_this_replica_is_written_before_the_rest_of_its_entry_is_applied(
    world: World, monkeypatch: pytest.MonkeyPatch, process: Process, is_first: bool
) -> None:
    task = Delivery(*process, stream=1, number=1, attempt_number=0, task_run=TaskRun())
    steps = [TransactionOutput(CommandId(*OTHER, 1), ok(), (task,)), TransactionOutput(None, None, ())]
    monkeypatch.setattr(world.services.machine, "apply", lambda index, entry: iter(steps))
    applier, written_at = world.services.applier, []

    def write() -> None:
        written_at.append(applier.applied)

    stream = world.services.callers.polls.open("default", lambda: world.clock.call_soon(write))
    stream.ask(PollTaskRequest())
    applier.feed([Entry(1, TERM, entries.pack(Batch(KNOWN, 1, (), ())))])
    assert applier.applied == (0 if is_first else 1)
    world.clock.advance()
    assert applier.applied == 1 and written_at == ([0] if is_first else [])


def test_a_task_is_written_before_the_answer_to_the_command_that_assigned_it(world, monkeypatch):
    callers, order = world.services.callers, []
    callers.polls.open("default", lambda: order.append("task")).ask(PollTaskRequest())
    number = callers.proposer.submit("ReportTask", "default", "anonymous", None, b"", lambda _: order.append("answer"))
    task = Delivery(*ME, stream=1, number=1, attempt_number=0, task_run=TaskRun())
    steps = [TransactionOutput(CommandId(*ME, number), ok(), (task,))]
    monkeypatch.setattr(world.services.machine, "apply", lambda index, entry: iter(steps))
    world.services.applier.feed([Entry(1, TERM, entries.pack(Batch(KNOWN, 1, (), ())))])
    assert order == ["task", "answer"]
