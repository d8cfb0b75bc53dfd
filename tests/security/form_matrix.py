"""What each kind of caller may do with each kind of form. It is checked in memory, and over gRPC and HTTP.

A `call` takes a caller, a method and the fields of its request, and returns a Code with the response or the message.
"""

from dataclasses import dataclass

from google.protobuf.message_factory import GetMessageClass

from konik.api.pb.security_pb2 import ServerACLs
from konik.sdk import ask, workflow
from konik.sdk.admin.roles import ROLES
from konik.server.grpc.methods import SERVICES
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code
from konik.statemachine.security.identity import CallerIdentity

RESPONSES = {each.name: GetMessageClass(each.output_type) for service in SERVICES.values() for each in service.methods}


@dataclass
class SignOff:
    is_approved: bool


@workflow
def payment(submitter: str) -> bool:
    return ask(SignOff, group="credit", exclude=[submitter]).is_approved


def login(name, *groups):
    return CallerIdentity(name, groups, is_login=True)


def acls(resource, *actions, **limit):
    return ServerACLs(acls=[{"resources": [resource], "allowed_actions": actions, **limit}])


EVERYTHING = acls("ACL_ALL_RESOURCES", "ALL_ACTIONS")
GRANTS = {name: role.acls for name, role in ROLES.items()} | {"backend": acls("ACL_USER_TASK", "READ", "RUN")}
OWNER = CallerIdentity("anonymous")
"""An administrator, since the cluster is not closed. No other caller may fall back to it."""

CALLERS = {
    "no role": login("sam", "credit"),
    "reviewer": login("sam", "credit", "reviewer"),
    "supervisor": login("sam", "credit", "supervisor"),
    "auditor": login("sam", "credit", "auditor"),
    "backend": CallerIdentity("portal", ("reviewer", "backend")),
    "admin": login("sam", "admin"),
}
ASSIGNEES = {
    "own": {"user_id": "sam", "user_group": "credit"},
    "group": {"user_group": "credit"},
    "foreign": {"user_group": "eu/credit"},
    "claimed": {"user_id": "fiona", "user_group": "credit"},
    "excluded": {"user_group": "/credit"},
}
SIGNS = {Code.OK: "+", Code.PERMISSION_DENIED: "-", Code.FAILED_PRECONDITION: "!"}

# A column for each of CALLERS, with a sign for each of ASSIGNEES. The backend acts for sam.
EXPECTED = {
    "see":            "----- ++-++ +++++ +++++ +++++ +++++",
    "list":           "----- ++-++ +++++ +++++ +++++ +++++",
    "claim":          "----- ++-!- !++!- ----- ----- !++!-",
    "take":           "----- ++-!- ++++- ----- ----- ++++-",
    "release":        "----- ++-!+ +++++ ----- !++!+ +++++",
    "assign":         "----- ----- +++++ ----- ----- +++++",
    "move":           "----- ----- +++++ ----- ----- +++++",
    "save":           "----- ++-!- ++-!- ----- ++++- ++++-",
    "comment":        "----- ++-++ ++-++ ----- +++++ +++++",
    "comment as eve": "----- ----- ----- ----- +++++ +++++",
    "edit own":       "----- ++-++ ++-++ ----- +++++ +++++",
    "edit other":     "----- ----- ----- ----- +++++ +++++",
    "delete other":   "----- ----- ----- ----- +++++ +++++",
    "answer":         "----- ++-!- ++-!- ----- ++++- ++++-",
    "answer as eve":  "----- ----- ----- ----- +++++ ++++-",
    "cancel":         "----- ----- ----- ----- +++++ +++++",
    "read run":       "----- ----- ----- +++++ ----- +++++",
}  # fmt: skip

YES = {"is_approved": {"bool": True}}


def request_for(action, form):
    id = {"user_task_run_id": form.id}
    sam, eve, forced = id | {"user_id": "sam"}, id | {"user_id": "eve"}, id | {"override_claim": True}
    return {
        "see": ("GetForm", id),
        "list": ("ListForms", {}),
        "claim": ("AssignUserTaskRun", sam),
        "take": ("AssignUserTaskRun", sam | forced),
        "release": ("AssignUserTaskRun", forced | {"user_group": form.user_group}),
        "assign": ("AssignUserTaskRun", forced | eve),
        "move": ("AssignUserTaskRun", forced | {"user_group": "reviewer"}),
        "invite": ("AssignUserTaskRun", forced | {"guest": "eve"}),
        "save": ("SaveUserTaskRunProgress", sam | {"results": YES, "policy": "IGNORE_CLAIM"}),
        "comment": ("PutUserTaskRunComment", sam | {"comment": "new"}),
        "comment as eve": ("PutUserTaskRunComment", eve | {"comment": "new"}),
        "edit own": ("EditUserTaskRunComment", sam | {"user_comment_id": 1, "comment": "new"}),
        "edit other": ("EditUserTaskRunComment", sam | {"user_comment_id": 1, "comment": "new"}),
        "delete other": ("DeleteUserTaskRunComment", sam | {"user_comment_id": 1}),
        "answer": ("CompleteUserTaskRun", sam | {"results": YES}),
        "answer as eve": ("CompleteUserTaskRun", eve | {"results": YES}),
        "cancel": ("CancelUserTaskRun", id),
        "read run": ("GetWfRun", {"id": form.id.wf_run_id.id}),
    }[action]


def succeed(call, caller, method, /, **fields):
    code, response = call(caller, method, **fields)
    assert code is Code.OK, response
    return response


def grant_roles(call):
    """Gives each role to the group of its name."""
    for name, granted in GRANTS.items():
        succeed(call, OWNER, "PutPrincipal", id=f"/{name}", per_tenant_acls={"default": granted})
    succeed(call, OWNER, "PutPrincipal", id="/admin", global_acls=EVERYTHING)


def stored(call, wf_run_id):
    (form,) = succeed(call, OWNER, "ListUserTaskRuns", wf_run_id=wf_run_id).results
    return form


def open_form(call, kind="group", commenter=None):
    submitter = {"submitter": {"str": "SAM" if kind == "excluded" else "portal"}}
    run = succeed(call, OWNER, "RunWf", wf_spec_name="payment", variables=submitter).id
    id = {"wf_run_id": run, "user_task_guid": "0-1"}
    if kind != "group":
        succeed(call, OWNER, "AssignUserTaskRun", user_task_run_id=id, **ASSIGNEES[kind])
    if commenter:
        succeed(call, OWNER, "PutUserTaskRunComment", user_task_run_id=id, user_id=commenter, comment="old")
    return stored(call, run)


def row(call, action):
    """Returns the action's row as it is. A refusal must change nothing, and a change must record its caller."""
    commenter = {"own": "sam", "other": "fiona"}.get(action.split()[-1])
    columns = dict.fromkeys(CALLERS, "")
    for kind in ASSIGNEES:
        form = None
        for name, caller in CALLERS.items():
            form = form or open_form(call, kind, commenter)
            method, fields = request_for(action, form)
            code, response = call(caller, method, **fields)
            if action == "list" and code is Code.OK and not _is_listed(call, caller, form, response):
                code = Code.PERMISSION_DENIED
            assert code in SIGNS, response
            columns[name] += SIGNS[code]
            if (now := stored(call, form.id.wf_run_id)) != form:
                assert code is Code.OK
                assert {each.caller for each in now.events[len(form.events) :]} == {caller.name}
                form = None
    return " ".join(columns.values())


def _is_listed(call, caller, form, page):
    while all(each.id != form.id for each in page.results):
        if not page.HasField("bookmark"):
            return False
        page = succeed(call, caller, "ListForms", bookmark=page.bookmark)
    return True


class Calls:
    def __init__(self, engine):
        self.engine, self.logged = engine, None

    def __call__(self, caller, method, /, client_id=None, **fields):
        engine, request = self.engine, METHODS[method].request(**fields)
        arguments = method, engine.tenant, caller.pack(), request.SerializeToString()
        if METHODS[method].kind is MethodKind.QUERY:
            result = engine.machine.query(*arguments)
        else:
            self.logged = engine.command(method, request, client_id, principal=engine.machine.narrowed(*arguments))
            (result,) = engine.apply(self.logged)
        assert not engine.unexpected, engine.unexpected
        return result.code, RESPONSES[method].FromString(result.body) if result.code is Code.OK else result.message


def put(call, id, granted):
    succeed(call, OWNER, "PutPrincipal", id=id, per_tenant_acls={"default": granted}, overwrite=True)
