"""An erased request leaves its requester's list, and is still found by its starter."""

from konik.api.pb.run_actions_pb2 import RunAction
from konik.statemachine.rejection import Code
from tests.engine import invariants
from tests.requesters.purchases import ADA, answer, decide, own, send, start
from tests.security.form_matrix import OWNER, succeed
from tests.workflows.erasure.planted import MARKER, RESULTS_KEPT, traces


def test_an_erased_request_has_no_value_and_keeps_its_starter(call):
    id = start(call, item=MARKER)
    assert send(call, id, "rename", str=f"{MARKER}'s laptop")[0] is Code.OK
    decide(call, id, "clarify")
    assert answer(call, own(call, id).forms[0].user_task_run, reason=MARKER)[0] is Code.OK

    assert succeed(call, OWNER, "EraseWfRun", wf_run_id=id).is_complete
    call.kit.skip(RESULTS_KEPT)
    assert traces(call.kit.engine) == []
    invariants.check_indexes(call.kit.engine.view)
    assert not succeed(call, ADA, "ListOwnRuns").results
    assert call(ADA, "GetOwnRun", id=id.id)[0] is Code.NOT_FOUND
    assert id in succeed(call, OWNER, "SearchWfRun", started_by=ADA.name).results
    first = succeed(call, OWNER, "ListRunActions", wf_run_id=id).results
    assert [action.caller for action in first if action.kind == RunAction.STARTED] == [ADA.name]
