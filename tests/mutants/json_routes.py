"""The safeguards of the plain JSON routes, one broken in each mutant."""

from tests.mutants.mutant import Mutant

KEYS = "konik.statemachine.idempotency"
STARTS = "konik.statemachine.commands.wf_runs"
REPETITIONS = "workflows/json_routes/test_idempotency.py::"
ROUTES = "workflows/json_routes/test_routes.py::"
OWN_KEYS = REPETITIONS + "test_another_body_is_refused_and_another_caller_or_target_has_its_own_keys"

MUTANTS = (
    Mutant("each caller has its own idempotency keys", KEYS, " + keys.text(name_in(command.principal))", "", OWN_KEYS),
    Mutant("an idempotency key drops no other body", KEYS, "known.startswith(fingerprint)", "True", OWN_KEYS),
    Mutant(
        "the lookup of an idempotency key runs no command",
        KEYS,
        "UNUSED if key.only_recalls else None",
        "None",
        REPETITIONS + "test_a_refusal_does_not_use_the_key_up",
    ),
    Mutant(
        "an expired idempotency key gives a new run id",
        STARTS,
        "ids.generate(context) if is_reusable else routed",
        "routed",
        REPETITIONS + "test_a_start_is_repeated_for_a_day_and_its_id_never",
    ),
    Mutant(
        "an idempotency key alone chooses the partition",
        "konik.statemachine.topology.routes",
        "text = key.name if",
        "text = client_id.text if",
        REPETITIONS + "test_a_key_finds_its_partition_whatever_the_body",
    ),
    Mutant(
        "inputs start only the version that has checked them",
        STARTS,
        "request.if_version != plan.spec.id",
        "False",
        ROUTES + "test_a_node_that_lags_serves_the_latest_deploy",
    ),
)
