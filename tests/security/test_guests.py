"""What each kind of caller may do with a guest's form. The guest and the logins have the same name."""

import pytest

from konik.sdk import ask, workflow
from konik.statemachine.security.identity import CallerIdentity
from konik.testing import Cluster
from tests.security.form_matrix import CALLERS, OWNER, SIGNS, Calls, SignOff, grant_roles, request_for, stored, succeed
from tests.workflows.guests.harness import mail

GUEST = CallerIdentity("sam", is_guest=True)
"""It calls the staff's RPCs here. tests/workflows/guests/test_routes.py has its own, and all others."""

# No role, reviewer, supervisor, auditor, backend, admin, guest.
EXPECTED = {
    "see":      "--++++-",
    "claim":    "--!--!-",
    "take":     "--+--+-",
    "move":     "--+--+-",
    "invite":   "--+--+-",
    "save":     "-------",
    "answer":   "-------",
    "comment":  "----++-",
    "cancel":   "----++-",
    "read run": "---+-+-",
}  # fmt: skip


@workflow
def invitation() -> bool:
    return ask(SignOff, guest="sam", notify=mail).is_approved


@pytest.mark.slow
def test_each_caller_may_do_with_a_guests_form_what_the_matrix_says():
    call = Calls(Cluster(invitation).engine)
    grant_roles(call)

    def sign(action, caller):
        form = stored(call, succeed(call, OWNER, "RunWf", wf_spec_name="invitation").id)
        method, fields = request_for(action, form)
        return SIGNS[call(caller, method, **fields)[0]]

    callers = (*CALLERS.values(), GUEST)
    assert {action: "".join(sign(action, caller) for caller in callers) for action in EXPECTED} == EXPECTED
