"""The rules that make a routed command run once and a routed answer whole, one broken in each mutant."""

from tests.mutants.mutant import Mutant

ROUTER, FAILOVER = "konik.cluster.gateway.router", "konik.cluster.links.failover"
ROUTER_TESTS = "unit/cluster/gateway/test_router.py::"
FAILOVER_TESTS = "unit/cluster/links/test_failover.py::"
ADMISSION_TEST = "unit/cluster/links/test_between_nodes.py::test_only_a_member_with_its_own_certificate_gets_a_link"

MUTANTS = (
    Mutant(
        "a gateway keeps the caller's request id",
        ROUTER,
        "if call.client_id is None and not traits_of(call.method).idempotent:",
        "if not traits_of(call.method).idempotent:",
        ROUTER_TESTS + "test_a_callers_request_id_is_kept_and_a_report_gets_none",
    ),
    Mutant(
        "a command that a caller repeats at another gateway runs once",
        ROUTER,
        "if call.client_id is None and not traits_of(call.method).idempotent:",
        "if not traits_of(call.method).idempotent:",
        "sim/partitions/test_partitions.py::test_nothing_is_lost_or_applied_twice_between_partitions",
    ),
    Mutant(
        "a search that overlaps the first split is repeated",
        ROUTER,
        "            if self._is_still_direct():\n",
        "            if refused_slot(result) is None:\n",
        ROUTER_TESTS + "test_a_search_that_overlaps_the_first_split_is_repeated_at_all_partitions",
    ),
    Mutant(
        "a command without a request id is not sent again after its link was lost",
        FAILOVER,
        "repeatable = is_idempotent or call.client_id is not None",
        "repeatable = True",
        FAILOVER_TESTS + "test_a_request_that_must_not_run_twice_is_not_sent_again",
    ),
    Mutant(
        "a client is not invited to repeat a command that may have run",
        FAILOVER,
        "may_have_run = (was_lost or lost) and not is_idempotent",
        "may_have_run = False",
        FAILOVER_TESTS + "test_a_client_is_not_invited_to_repeat_a_command_that_may_have_run",
    ),
    Mutant(
        "a command that may have run before a split is not reported as refused",
        ROUTER,
        "may_have_run = may_have_run or result.cause is RefusalCause.UNKNOWN_OUTCOME",
        "pass",
        ROUTER_TESTS + "test_a_command_that_may_have_run_before_a_split_is_not_reported_as_refused",
    ),
    Mutant(
        "a link sends a new table before the results that were computed under it",
        "konik.cluster.links.connection",
        'self.preamble() + b"".join(batch)',
        'b"".join(batch) + self.preamble()',
        "unit/cluster/links/test_links.py::test_a_new_table_arrives_before_the_first_result_that_was_computed_under_it",
    ),
    Mutant(
        "a link's certificate names its node",
        "konik.cluster.links.roster",
        "if names is not None and other.node not in names:",
        "if False:",
        ADMISSION_TEST,
    ),
    Mutant(
        "only a member gets a link",
        "konik.cluster.links.roster",
        "            return str(refusal)\n",
        "            pass\n",
        ADMISSION_TEST,
    ),
)
