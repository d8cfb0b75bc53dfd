"""What a TaskRun's policy says about a failure: whether its class is retried, and after which delay."""

from hashlib import blake2b

from konik.api.pb.expressions_pb2 import ExponentialBackoffRetryPolicy
from konik.api.pb.task_run_pb2 import LHTaskError, TaskRun
from konik.api.programs import retried_classes
from konik.api.programs.class_names import ClassNames
from konik.statemachine.limits.names import is_task_name
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import wf_spec_key


def class_names(task: Task) -> ClassNames | None:
    """Returns the table of the task's workflow, if the policy lists any classes."""
    task_run, context = task.task_run, task.context
    if not task_run.non_retryable and not task_run.retry_on:
        return None
    plan = context.plan(wf_spec_key(context.tenant, task_run.source.wf_spec_id))
    return None if plan is None else plan.programs.class_names


def excludes(task_run: TaskRun, error: LHTaskError, table: ClassNames | None) -> bool:
    return retried_classes.is_excluded(task_run, error, table, is_job=is_task_name(task_run.source.wf_spec_id.name))


def backoff_ms(task: Task, failed: int) -> int:
    """Returns the delay after attempt number `failed`.

    Jitter only has to spread the retries of different tasks, so it is a hash of the attempt's identity.
    """
    policy = task.task_run.exponential_backoff
    delay = _exponential_ms(policy, failed - task.task_run.uncounted_attempts)
    if not policy.jitter:
        return delay
    identity = task.key + keys.long(milliseconds(task.task_run.scheduled_at)) + keys.number(failed)
    drawn = int.from_bytes(blake2b(identity, digest_size=4).digest(), "big")
    # `drawn` is a 32-bit fraction. Jitter only shortens the delay, so the policy's maximum still holds.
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
