"""The rules for silent workers and late attempts, one broken in each."""

from tests.mutants.mutant import Mutant

MUTANTS = (
    Mutant(
        "a worker whose pulses cannot arrive keeps its stream",
        "konik.api.grpc.pulses",
        "if self._has_pulsed and ",
        "if ",
        "unit/api/grpc/test_pulses.py::test_silence_ends_a_stream_but_only_after_a_first_pulse",
    ),
    Mutant(
        "a worker starts no attempt that is over",
        "konik.sdk.worker.executors",
        "return is_current and ",
        "return ",
        "unit/sdk/worker/test_late_attempts.py::test_a_late_attempt_starts_only_if_it_is_current",
    ),
)
