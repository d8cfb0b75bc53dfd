"""Errors about oversized input name the limit that the manual states, and repeat only a part of the input."""

import pytest
from google.protobuf.message_factory import GetMessageClass

from konik.sdk import InvalidArgument, KonikError, ResourceExhausted, task, workflow
from konik.sdk.builder import Workflow
from konik.sdk.cli.errors import UsageError, in_one_line
from konik.sdk.transport import sizes
from konik.server.grpc.server import RECEIVE_BYTES_MAX
from konik.statemachine import limits
from konik.statemachine.limits import admission
from konik.statemachine.rejection import Rejection
from konik.testing import Cluster
from tests.limits.contract import REQUESTS


@task
def length(text: str) -> int:
    return len(text)


@workflow
def idle() -> None:
    pass


CALLS = {
    "run": lambda client, name: client.run(idle, name).status,
    "workflow": lambda client, name: client.wait_for(client.client.run_wf(name)),
    "time zone": lambda client, name: client.start(idle.every("0 0 1 1 *", timezone=name)),
    "rollback": lambda client, name: client.rollback(name),
    "version": lambda client, name: client.rollback(idle, name),
    "incidents": lambda client, name: client.incidents(name),
    "steps": lambda client, name: client.step_counts(name),
    "input": lambda client, name: list(client.runs(idle, where={name: 1})),
}
each_name = pytest.mark.parametrize("name", ["a" * 20_000, "a " * 10_000], ids=["word", "words"])


@each_name
@pytest.mark.parametrize("call", CALLS.values(), ids=CALLS)
def test_an_error_repeats_only_a_part_of_a_long_name(call, name):
    with pytest.raises(KonikError) as raised:
        call(Cluster(idle).sync_client(), name)
    assert len(str(raised.value)) < 2_500


@each_name
def test_so_does_the_command_line(name, capsys):
    with pytest.raises(SystemExit), in_one_line(["send"]):
        raise UsageError(f"there is no event {name}; see the help")
    line = capsys.readouterr().err
    assert line.startswith("konik send: there is no event a") and line.endswith("; see the help\n")
    assert "…" in line and len(line) < 2_500


def test_an_id_of_200_characters_is_repeated_whole():
    with pytest.raises(KonikError, match=f"there is no run {'a' * 200} "):
        Cluster(idle).sync_client().run(idle, "a" * 200).result()


@pytest.mark.parametrize("id", ["a_" * 101, "a_" * 2_500, "a" * 5_000], ids=["long", "huge", "letters"])
def test_an_id_that_is_too_long_is_told_the_limit_of_chosen_ids(id):
    with pytest.raises(InvalidArgument, match=f"(up to|the limit is) {limits.WF_RUN_ID_CHARACTERS_MAX}"):
        Cluster(idle).start(idle.options(id=id))


def test_an_input_has_the_limit_of_a_stored_object_and_a_computed_value_a_lower_one():
    built = Workflow("built", lambda wf: wf.execute("length", wf.format("{0}", wf.declare_str("text"))))
    cluster = Cluster(built, tasks=[length])
    assert cluster.run_wf("built", {"text": "a" * (limits.VALUE_BYTES_MAX - 100)}).status == "COMPLETED"
    run = cluster.run_wf("built", {"text": "a" * (limits.VALUE_BYTES_MAX + 1)})
    assert str(limits.VALUE_BYTES_MAX) in run.read().thread_runs[0].error_message
    with pytest.raises(ResourceExhausted, match=str(limits.OBJECT_BYTES_MAX)):
        cluster.run_wf("built", {"text": "a" * (limits.OBJECT_BYTES_MAX + 1)})


def test_the_sdk_words_the_refusal_of_a_request_that_grpc_drops_as_a_node_would():
    assert sizes.RECEIVED_BYTES_MAX == RECEIVE_BYTES_MAX
    raw = bytes(sizes.RECEIVED_BYTES_MAX + 1)
    for request in REQUESTS:
        if request.name not in ("ReportTaskRun", "WorkRequest"):  # A worker limits its reports itself.
            with pytest.raises(Rejection) as refused:
                admission.read(GetMessageClass(request), raw)
            assert sizes.too_large(request.name, len(raw)) == refused.value.message
