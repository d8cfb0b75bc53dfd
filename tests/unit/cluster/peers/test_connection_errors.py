"""Warnings about peers: each once, and none while a new node is being admitted."""

from structlog.testing import capture_logs

from konik.cluster.peers.connection_errors import ADMISSION_SECONDS, QUIET_SECONDS, UNKNOWN, ConnectionErrors


def warnings_after_refusals_at(times, *, expects_new_nodes):
    complaints = ConnectionErrors(iter(times).__next__)
    complaints.expects_new_nodes = expects_new_nodes
    with capture_logs() as logs:
        for _ in times:
            complaints.on_refusal("b", "b is not a member")
    return len(logs)


def test_a_refusal_is_logged_at_once_where_an_operator_adds_nodes():
    assert warnings_after_refusals_at([0, 1], expects_new_nodes=False) == 1


def test_with_automatic_admission_only_a_lasting_refusal_is_logged():
    assert warnings_after_refusals_at([0, 1, ADMISSION_SECONDS - 1], expects_new_nodes=True) == 0
    assert warnings_after_refusals_at([0, 1, ADMISSION_SECONDS, ADMISSION_SECONDS + 1], expects_new_nodes=True) == 1
    assert warnings_after_refusals_at([0, 3 * ADMISSION_SECONDS], expects_new_nodes=True) == 0


def test_the_brief_refusals_of_nodes_that_join_one_after_the_other_do_not_add_up():
    errors = ConnectionErrors(iter(share * ADMISSION_SECONDS for share in (0, 0.6, 1.2)).__next__)
    errors.expects_new_nodes = True
    with capture_logs() as logs:
        for node in "bcd":
            errors.on_refusal(UNKNOWN, f"{node} is not a member")
            errors.on_connected(node)
    assert logs == []


def test_only_a_lasting_failure_is_logged():
    def warnings(*times):
        errors = ConnectionErrors(iter(times).__next__)
        with capture_logs() as logs:
            for _ in times:
                errors.on_failure("b", "b cannot be reached")
        return len(logs)

    assert warnings(0, 1, QUIET_SECONDS - 1) == warnings(0, 3 * QUIET_SECONDS) == 0
    assert warnings(0, 1, QUIET_SECONDS, QUIET_SECONDS + 1) == 1


def test_alternating_complaints_are_logged_once_until_the_peer_has_been_connected():
    complaints = ConnectionErrors()
    with capture_logs() as logs:
        for complaint in "xyxy":
            complaints.warn("b", complaint)
        complaints.on_connected("b")
        complaints.warn("b", "x")
    assert [entry["event"] for entry in logs] == ["x", "y", "x"]
