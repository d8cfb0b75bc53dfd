"""The delay before a retry. Every replica computes the same delay, also with jitter."""

from hashlib import blake2b

from konik.api.pb.expressions_pb2 import ExponentialBackoffRetryPolicy
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.storage import keys
from konik.statemachine.timing.timestamps import milliseconds


def delay_ms(task: Task, failed: int) -> int:
    """Returns the delay after attempt number `failed`.

    Jitter only has to spread the retries of different tasks, so it is a hash of the attempt's identity.
    """
    policy = task.task_run.exponential_backoff
    delay = _exponential_ms(policy, failed)
    if not policy.jitter:
        return delay
    identity = task.key + keys.long(milliseconds(task.task_run.scheduled_at)) + keys.number(failed)
    drawn = int.from_bytes(blake2b(identity, digest_size=4).digest(), "big")
    return delay - (int(delay * policy.jitter) * drawn >> 32)


def _exponential_ms(policy: ExponentialBackoffRetryPolicy, failed: int) -> int:
    """Returns base × multiplier^failed, up to the policy's maximum.

    The power is computed by repeated squaring, because `**` uses the C library and may differ between machines.
    """
    delay, factor, left = float(policy.base_interval_ms), float(policy.multiplier), failed
    while left and delay < policy.max_delay_ms:
        if left & 1:
            delay *= factor
        factor *= factor
        left >>= 1
    return int(min(delay, policy.max_delay_ms))
