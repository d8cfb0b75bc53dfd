"""A workflow chooses the ids of its children."""

from datetime import timedelta

import pytest
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import (
    Event,
    InvalidChildId,
    parallel,
    restart,
    run_id,
    sleep,
    spawn,
    task,
    task_context,
    workflow,
)
from konik.sdk.ids import wf_run_id, wf_run_id_text
from konik.testing import Cluster
from tests.earlier_versions import activate, cluster_of_version
from tests.workflows.branches.library import (
    flow_of,
    require_refusal,
    same_as_python,
)
from tests.workflows.python import outcome_of

pytestmark = pytest.mark.slow

DAY = timedelta(days=1)
released = Event("released", str)
keys = []

CASES = {
    "with punctuation": ("return [named.options(id='a:b')(), named.options(id=f'a/{double(1)}')()]", ["a:b", "a/2"]),
    "computed": ("return [named.options(id=f'item-{n}')(n) for n in parallel([1, 2])]", ["item-1", "item-2"]),
    "with the current version": ("return named.options(id='a', version='current')()", "a"),
    "spawned": ("return spawn(named.options(id='a'), 1) == f'{run_id()}_a'", True),
    "a UUID, or None": (
        "return [len(named.options(id=each)()) for each in (UUID(int=double(1)), None, None)]",
        [36, 32, 32],
    ),
    "twice": (
        "spawn(named.options(id='a'))\ntry:\n  named.options(id='a')()\n"
        "except TaskFailed as error:\n  return str(error).partition('_')[2]",
        "a is already a child of this run. Choose another id",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_a_chosen_id_gives_the_result_of_python(name):
    body, expected = CASES[name]
    assert same_as_python(body) == expected


@task
def charge() -> None:
    keys.append(task_context().idempotency_key)


@task
def prepare() -> None: ...


@workflow
def bill(waits: bool = False) -> int:
    charge()
    if waits:
        released.wait("key")
    return 1


@workflow
def monthly(again: bool, repeats: str = "") -> int:
    bill.options(id="before")()
    prepare()
    for _ in parallel([1]):
        bill.options(id="after")()
    sleep(DAY)
    if again:
        restart(False)
    return bill.options(id=repeats)() if repeats else 0


def started(*arguments):
    keys.clear()
    cluster = Cluster(monthly, retries=False)
    return cluster, cluster.start(monthly.options(id="run"), *arguments)


def test_a_client_finds_the_child_under_its_parents_id():
    cluster, _ = started(False)
    assert cluster.run(bill, "run_after").result == 1


def test_after_a_restart_or_a_replacement_the_children_are_new_calls():
    cluster, _ = started(True)
    cluster.skip(DAY)
    run = cluster.start(monthly.options(id="run", if_exists="replace"), False)
    cluster.skip(DAY)
    assert (run.result, len(set(keys))) == (0, 6)


@pytest.mark.parametrize("repeats", ["before", "after"])
def test_a_rewind_frees_only_the_ids_of_the_steps_that_it_abandons(repeats):
    cluster, run = started(False, repeats)
    run.rewind(to=prepare)
    assert len(set(keys)) == 3
    cluster.skip(DAY)
    assert f"run_{repeats} is already a child of this run" in outcome_of(run)


@workflow
def spawning() -> str:
    return spawn(bill.options(id="slow"), True)


def test_a_child_from_before_that_still_runs_stays_and_its_successor_is_rescued():
    cluster = Cluster(spawning, retries=False)
    for _ in range(2):
        run = cluster.start(spawning.options(id="run", if_exists="replace"))
    assert "run_slow has not finished" in outcome_of(run)
    cluster.send(released, "key", "")
    run.rescue()
    assert (run.result, cluster.run(bill, "run_slow").status) == ("run_slow", "RUNNING")


def test_a_run_that_a_client_has_started_is_never_replaced():
    cluster = Cluster(spawning, retries=False)
    other = cluster.start(bill.options(id="run_slow"))
    assert "run_slow was started by a client" in outcome_of(cluster.start(spawning.options(id="run")))
    assert other.result == 1


def test_a_run_that_is_masked_as_a_whole_computes_no_id():
    flow = flow_of("inner(card)", "card: Secret")
    namespace = flow.function.__globals__
    namespace["inner"] = workflow(name="inner")(flow_of("named.options(id=text)()", "text: str").function)
    cluster = Cluster(flow, retries=False)
    assert "masked input cannot compute the id" in cluster.start(flow, "4111").read().failure.message


@workflow
def leaf() -> str:
    return run_id()


@workflow
def tolerant(ids: list[str]) -> list[str]:
    served = []
    for id in ids:
        try:
            served.append(leaf.options(id=id)())
        except Exception:
            continue
    return served


@workflow
def colliding(ids: list[str]) -> None:
    tolerant.options(id="a")(["b"])
    spawn(bill.options(id=ids[0]))


def test_every_id_of_a_run_is_valid_for_a_child():
    ids = ["user_7", "ada@example.com", "eu:7/a.b", "_x_", "-+=1", "x" * 200]
    cluster, whole = Cluster(tolerant), [f"top_1_{each}" for each in ids]
    assert cluster.start(tolerant.options(id="top_1"), ids).result == tolerant.options(id="top_1")(ids) == whole
    assert [cluster.run(leaf, each).result for each in whole] == whole


@pytest.mark.parametrize("id", ["a b", "..", "é", "x" * 201])
def test_except_exception_does_not_take_an_invalid_id_for_a_failed_child(id):
    run = Cluster(tolerant).start(tolerant, [id])
    with pytest.raises(InvalidChildId) as local:
        tolerant([id])
    assert (run.status, outcome_of(run)) == ("ERROR", f"InvalidChildId: {local.value}")


@workflow
def skipping(row: dict) -> str:
    try:
        return leaf.options(id=row["id"])()
    except Exception, InvalidChildId:
        return "skipped"


def test_a_clause_that_names_the_class_catches_an_invalid_or_colliding_id():
    cluster = Cluster(skipping)
    cluster.start(leaf.options(id="top_taken"))
    for id in ("a b", 7, "taken"):
        assert cluster.start(skipping.options(id="top", if_exists="replace"), {"id": id}).result == "skipped"
    assert skipping({"id": "a b"}) == "skipped"


def test_an_id_that_turns_out_to_be_no_string_is_invalid_too():
    flow = flow_of("try:\n  return named.options(id=row['id'])()\nexcept Exception:\n  pass", "row: dict")
    cluster = Cluster(flow, retries=False)
    assert outcome_of(cluster.start(flow, {"id": "a"})) == "a"
    assert outcome_of(cluster.start(flow, {"id": 7})).startswith("InvalidChildId: the id of a child workflow is a")


MISTAKES = {
    "named(row['n'])": ("TypeError", "the argument 'n' of named cannot be sent: int is expected, not str"),
    "[named.options(id='a')() for _ in 'ab']": ("TaskFailed", "is already a child of this run. Choose another id"),
}


def catching(call, caught, end=""):
    clause = f"except {caught} as error:\n  found = [isinstance(error, ChildNotStarted), str(error)]"
    return flow_of(f"try:\n  {call}\n{clause}\n{end}\nreturn found", "row: dict")


@pytest.mark.parametrize("call", MISTAKES)
def test_a_mistake_in_the_call_has_its_own_class_beside_the_released_one(call):
    released_class, text = MISTAKES[call]
    cluster = Cluster(flow := catching(call, released_class, "paid.wait('k')"), retries=False)
    run = cluster.start(flow, {"n": "x"})
    cluster.deploy(catching(call, "ChildNotStarted", "paid.wait('k')\nfound.append('moved')"), migrate=True)
    cluster.send(flow.function.__globals__["paid"], "k", "")
    is_mistake, message, _ = run.result
    assert is_mistake and message.endswith(text)


def test_an_exception_in_an_argument_is_no_mistake_in_the_call():
    flow = catching("named(row['n'])", "KeyError")
    assert Cluster(flow, retries=False).start(flow, {}).result == [False, "'n'"]


def test_a_local_run_raises_the_same_classes_for_a_reused_id():
    assert catching("[named.options(id='a')() for _ in 'ab']", "TaskFailed")({})[0]


def test_a_masked_argument_of_the_wrong_type_stays_masked():
    flow = flow_of("named({'n': card, 'm': 1}['n'])", "card: Secret")
    assert Cluster(flow, retries=False).start(flow, "4111").read().failure.message == "ChildNotStarted: *****"


@pytest.mark.parametrize("call", MISTAKES)
@pytest.mark.usefixtures("any_version")
def test_version_4_keeps_the_class_of_a_mistake(call):
    cluster = cluster_of_version(4)
    cluster.deploy(flow := flow_of(call, "row: dict"))
    assert cluster.start(flow, {"n": "x"}).read().failure.classes[0] == MISTAKES[call][0]


def test_the_child_of_another_run_is_never_replaced():
    cluster = Cluster(tolerant)
    cluster.start(tolerant.options(id="a"), ["b_c"])
    run = cluster.start(tolerant.options(id="a_b"), ["c"])
    assert outcome_of(run).startswith("InvalidChildId: the run a_b_c was started by another run, a.")
    assert cluster.run(leaf, "a_b_c").read().id.id == "b_c"


def test_a_grandchild_is_never_replaced():
    run = Cluster(colliding, retries=False).start(colliding.options(id="top"), ["a_b"])
    with pytest.raises(InvalidChildId) as local:
        colliding.options(id="top")(["a_b"])
    assert outcome_of(run) == f"InvalidChildId: {local.value}"


def test_an_id_that_looks_like_a_descendants_is_not_in_the_tree():
    cluster = Cluster(colliding)
    cluster.start(colliding.options(id="top"), ["a_c"])
    request = SearchWfRunRequest(parent_wf_run_id=wf_run_id("top_a"), show_full_tree=True)
    found = cluster._do(cluster._client.call("SearchWfRun", request, WfRunIdList))
    assert list(map(wf_run_id_text, found.results)) == ["top_a_b"]


@workflow
def waiting(id: str) -> int:
    return bill.options(id=id)(True)


@pytest.mark.parametrize("id", ["eu:7", "a_b"])
def test_a_parent_notices_that_its_child_was_deleted_by_the_text_of_its_id(id):
    cluster = Cluster(waiting, retries=False)
    run = cluster.start(waiting.options(id="top"), id)
    cluster._do(cluster._client.call("DeleteWfRun", DeleteWfRunRequest(id=wf_run_id(f"top_{id}")), Empty))
    assert run.status == "ERROR"


@pytest.mark.usefixtures("any_version")
def test_version_4_keeps_its_rule():
    cluster = cluster_of_version(4)
    cluster.deploy(tolerant)
    assert cluster.start(tolerant.options(id="top"), ["eu:7", "a"]).result == ["top_a"]


@pytest.mark.usefixtures("any_version")
def test_code_of_language_version_4_catches_a_bad_id_except_in_version_5():
    cluster = cluster_of_version(4)
    cluster.deploy(tolerant)
    activate(cluster, 5)
    assert cluster.start(tolerant.options(id="a"), ["b_c", "x y"]).status == "ERROR"
    activate(cluster, 6)
    cluster.start(leaf.options(id="a_b_taken"))
    assert cluster.start(tolerant.options(id="a_b"), ["x y", "c", "taken", "eu:7"]).result == ["a_b_eu:7"]


REFUSED = [
    ("named.options(id=card[:4])()", "named.options(id=card[:4])()", "computed from masked data"),
    ("named.options(id='a b')()", "named.options(id='a b')", "letters, digits and characters of"),
    ("named.options(id=f'a {double(1)}')()", "named.options(id=f'a {double(1)}')", "cannot contain ' '"),
    ("named.options(id=run_id()[:4] + '#b')()", "named.options(id=run_id()[:4] + '#b')", "cannot contain '#'"),
    ("named.options(id=7)()", "named.options(id=7)", "a string or a UUID"),
    ("named.options(id='a', if_exists='use')()", "named.options(id='a', if_exists='use')", "has two options"),
]


@pytest.mark.parametrize(("body", "marked", "message"), REFUSED)
def test_an_id_that_cannot_work_is_refused(body, marked, message):
    require_refusal(body, marked, message)
