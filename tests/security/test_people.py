"""Groups, persons and backends, on a state machine in memory. Commands are narrowed as a replica narrows them."""

import pytest

from konik.api.pb.security_pb2 import READ, ServerACLs
from konik.cluster.peers import frames
from konik.sdk import ask, workflow
from konik.sdk.admin.roles import ROLES
from konik.statemachine import limits
from konik.statemachine.entry import Accepted, ClientId
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.security import access, audit
from konik.statemachine.security.identity import CallerIdentity, unpack
from konik.testing import Cluster
from konik.testing.engine import Engine
from tests.security.form_matrix import (
    CALLERS,
    EVERYTHING,
    EXPECTED,
    GRANTS,
    OWNER,
    YES,
    Calls,
    SignOff,
    acls,
    grant_roles,
    login,
    open_form,
    payment,
    put,
    row,
    stored,
    succeed,
)

SAM, FIONA = CALLERS["reviewer"], login("fiona", "credit", "reviewer")


@pytest.fixture
def kit():
    return Cluster()


@pytest.fixture
def call(kit):
    kit.deploy(payment)
    grant_roles(calls := Calls(kit.engine))
    return calls


@pytest.mark.parametrize("action", EXPECTED)
def test_each_caller_may_do_what_the_matrix_says(call, action):
    assert row(call, action) == EXPECTED[action]


@pytest.mark.parametrize("caller", [SAM, CALLERS["supervisor"], login("sam", "backend")])
def test_a_claim_keeps_the_group(call, caller):
    id = open_form(call).id
    succeed(call, caller, "AssignUserTaskRun", user_task_run_id=id, user_id="sam")
    form = stored(call, id.wf_run_id)
    assert (form.user_id, form.user_group) == ("sam", "credit")


def test_a_person_needs_no_name_and_the_second_answer_is_told_of_the_first(call):
    id = open_form(call).id
    succeed(call, SAM, "SaveUserTaskRunProgress", user_task_run_id=id, results=YES)
    events = succeed(call, SAM, "PutUserTaskRunComment", user_task_run_id=id, comment="fine").events
    assert events[-2].saved.user_id == events[-1].comment_added.user_id == "sam"
    for _ in range(2):
        succeed(call, SAM, "CompleteUserTaskRun", user_task_run_id=id, results=YES)
    code, message = call(FIONA, "CompleteUserTaskRun", user_task_run_id=id, results=YES)
    assert code is Code.FAILED_PRECONDITION and "sam has already answered" in message
    succeed(call, login("sam", "reviewer"), "GetForm", user_task_run_id=id)  # He has left the form's group.


@workflow
def two_signatures() -> None:
    ask(SignOff, group="credit", distinct="signers")
    ask(SignOff, group="credit", distinct="signers")


@pytest.mark.parametrize(
    ("first", "second", "name", "expected"),
    [
        ("backend", "backend", "bob", Code.OK),
        ("backend", "backend", "ADA", Code.PERMISSION_DENIED),
        ("backend", "backend", "", Code.PERMISSION_DENIED),
        ("admin", "admin", "bob", Code.PERMISSION_DENIED),
        ("admin", "reviewer", "", Code.PERMISSION_DENIED),
    ],
)
def test_distinct_binds_a_login_under_any_name(kit, call, first, second, name, expected):
    kit.deploy(two_signatures)
    run = succeed(call, OWNER, "RunWf", wf_spec_name="two-signatures").id

    def answer(caller, name):
        id = succeed(call, OWNER, "ListUserTaskRuns", wf_run_id=run).results[-1].id
        return call(CALLERS[caller], "CompleteUserTaskRun", user_task_run_id=id, user_id=name, results=YES)[0]

    assert (answer(first, "ada"), answer(second, name)) == (Code.OK, expected)


def test_run_on_another_form_makes_nobody_a_backend(call):
    put(call, "sam", acls("ACL_USER_TASK", "RUN", name="leave"))
    id = open_form(call).id
    assert call(SAM, "CompleteUserTaskRun", user_task_run_id=id, user_id="eve")[0] is Code.PERMISSION_DENIED


@pytest.mark.parametrize("name", ["sam", "anonymous", "/admin"])
def test_with_groups_nobody_falls_back_to_anonymous_or_to_a_group_of_their_name(call, name):
    assert call(login(name), "SearchWfSpec")[0] is Code.PERMISSION_DENIED
    assert succeed(call, CallerIdentity(name, is_login=True), "Whoami").id.id == "anonymous"


def test_a_group_has_none_of_the_permissions_of_a_principal_with_its_name(call):
    put(call, "credit", EVERYTHING)
    assert call(login("sam", "credit"), "SearchWfSpec")[0] is Code.PERMISSION_DENIED


def test_tenant_acls_replace_only_the_global_ones_of_their_own_holder(call):
    reading = acls("ACL_ALL_RESOURCES", "READ")
    succeed(call, OWNER, "PutPrincipal", id="/readers", global_acls=reading)
    succeed(call, OWNER, "PutPrincipal", id="/elsewhere", global_acls=reading, per_tenant_acls={"default": {}})
    assert call(login("sam", "reviewer", "elsewhere"), "SearchWfSpec")[0] is Code.PERMISSION_DENIED
    assert not succeed(call, login("sam", "reviewer", "elsewhere"), "GetCaller").cluster_acls.acls
    assert succeed(call, login("sam", "elsewhere", "readers"), "GetCaller").cluster_acls.acls
    both = login("sam", "reviewer", "elsewhere", "readers")
    succeed(call, both, "SearchPrincipal")
    caller = succeed(call, both, "GetCaller")
    assert (caller.name, tuple(caller.groups), caller.tenants, caller.is_login) == (
        "sam",
        both.groups,
        ["default"],
        True,
    )
    assert caller.acls == ServerACLs(acls=[*GRANTS["reviewer"].acls, *reading.acls])


def test_a_group_can_administer_but_is_never_the_last_admin(call):
    admin = login("sam", "reviewer", "admin")
    assert call(admin, "PutPrincipal", id="anonymous", overwrite=True)[0] is Code.FAILED_PRECONDITION
    succeed(call, admin, "PutPrincipal", id="/eu/BANK\\admins", global_acls=EVERYTHING)
    succeed(call, admin, "DeletePrincipal", id={"id": "/admin"})


@pytest.mark.parametrize("granted", [None, "equal", "for other forms"])
def test_200_groups_do_not_enlarge_a_command(call, granted):
    groups = [f"team-{number}" for number in range(200)]
    for group in groups[::10] if granted else ():
        put(call, f"/{group}", GRANTS["reviewer"] if granted == "equal" else acls("ACL_USER_TASK", "RUN", name=group))
    put(call, "/credit", GRANTS["reviewer"])
    id = open_form(call).id
    succeed(call, login("sam", *groups, "credit"), "CompleteUserTaskRun", user_task_run_id=id, results=YES)
    assert unpack(call.logged.principal) == login("sam", "credit")


def test_the_largest_identity_keeps_the_group_that_allows_the_call_and_fits_a_frame(call):
    groups = [str(number).ljust(limits.GROUP_CHARACTERS_MAX, "ż") for number in range(20)]
    for number, group in enumerate(groups):
        put(call, f"/{group}", acls("ACL_WORKFLOW", *["READ"] * number))
    put(call, f"/{groups[-1]}", acls("ACL_WORKFLOW", "RUN"))
    caller = login("ż" * limits.PRINCIPAL_ID_CHARACTERS_MAX, *groups)
    succeed(call, caller, "StopWfRun", wf_run_id=open_form(call).id.wf_run_id)
    assert len(unpack(call.logged.principal).groups) == limits.COMMAND_GROUPS_MAX
    frames.FIELDS[frames.COMMANDS][1]((tuple(call.logged._replace(id=tuple(call.logged.id))),))


def test_a_second_permission_can_come_from_another_group(call):
    put(call, "/starters", acls("ACL_WORKFLOW", "RUN"))
    put(call, "/deleters", acls("ACL_WORKFLOW", "WRITE_METADATA", prefix="pay"))
    start = {"wf_spec_name": "payment", "variables": {"submitter": {"str": "ada"}}, "if_exists": "IF_EXISTS_REPLACE"}
    id = open_form(call).id.wf_run_id.id
    assert call(login("sam", "starters"), "RunWf", id=id, **start)[0] is Code.PERMISSION_DENIED
    succeed(call, login("sam", "deleters", "starters"), "RunWf", id=id, **start)


def test_a_repetition_with_other_groups_runs_once_and_the_audit_trail_has_only_the_name(call):
    id = open_form(call).id
    once = {"client_id": ClientId("once", call.engine.now_ms), "user_task_run_id": id, "comment": "fine"}
    first, second = (succeed(call, each, "PutUserTaskRunComment", **once) for each in (SAM, CALLERS["supervisor"]))
    assert first == second
    assert audit.record([each for each in call.engine.effects if isinstance(each, Accepted)][-1]).principal == "sam"


def test_before_version_6_the_log_has_only_the_name_and_nothing_new_can_be_granted():
    call = Calls(Engine(active_version=5))
    put(call, "sam", GRANTS["backend"])
    assert call(SAM, "AssignUserTaskRun", user_id="sam")[0] is Code.PERMISSION_DENIED
    assert call.logged.principal == "sam"
    for id, action in (("/credit", "READ"), ("ada", "ANSWER"), ("ada", "REASSIGN"), ("ada", "VIEW")):
        assert call(OWNER, "PutPrincipal", id=id, global_acls=acls("ACL_USER_TASK", action))[0] is Code.INVALID_ARGUMENT


def test_no_two_roles_share_an_acl():
    every = [acl.SerializeToString() for role in ROLES.values() for acl in role.acls.acls]
    assert len(set(every)) == len(every)


@pytest.mark.parametrize("role", ["support", "auditor"])
def test_a_viewer_is_admitted_to_each_query_that_reads_and_to_no_command_or_stream(call, role):
    for name, method in METHODS.items():
        if method.permission is None:
            continue
        resource, action = method.permission
        if method.kind is MethodKind.QUERY and action == READ and resource not in access.CLUSTER_SCOPED:
            call.engine.machine.authorise(name, "default", login("sam", role).pack(), None)
        else:
            with pytest.raises(Rejection) as refused:
                call.engine.machine.authorise(name, "default", login("sam", role).pack(), None)
            assert refused.value.code is Code.PERMISSION_DENIED, name
    assert call.engine.machine.query("ListTaskQueues", "default", login("sam", role).pack(), b"").code is Code.OK
