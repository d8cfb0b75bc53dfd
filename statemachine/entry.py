"""The inputs and outputs of the state machine, as plain data. `cluster` serialises the inputs for the log."""

from typing import NamedTuple

from msgspec import Struct

from konik.api.pb.task_requests_pb2 import PollTaskResponse
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import GuestGrant
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.worker_pb2 import HeldAttempt
from konik.api.programs.class_names import ClassNames
from konik.statemachine import limits
from konik.statemachine.meta import guest_links, signatures
from konik.statemachine.rejection import Code, RefusalCause, Rejection


class Delivery(NamedTuple):
    """Answers request `number` of a worker's stream with the latest attempt of the TaskRun.

    The response is built on demand, because only the node that holds the stream needs it.
    """

    node: str
    nonce: bytes
    stream: int
    number: int
    attempt_number: int
    task_run: TaskRun
    key: bytes = b""
    """The TaskRun's key in the state."""
    secret: bytes | None = None
    """Signs the task's token."""
    signs_attempt: bool = False
    call_permits: int = 0
    """How many permits the call has, if the attempt can ask for them again."""
    states_retries: bool = False
    class_names: ClassNames | None = None
    backoff_ms: int = 0
    """See `ScheduledTask.backoff_ms`."""
    keeps_classes: bool = False
    wants_plain_result: bool = False
    excluded: bytes = b""
    """The `SharedPoll.excluded` of the ticket. The node that holds the stream fills it in."""
    public_url: str = ""
    """Only for a task that gets a guest's link."""

    @property
    def task_run_id(self) -> bytes:
        """The serialised TaskRunId."""
        return self.task_run.id.SerializeToString(deterministic=True)

    @property
    def timeout_s(self) -> int:
        return self.task_run.timeout_seconds

    def response(self) -> bytes:
        """The serialised PollTaskResponse."""
        task_run = self.task_run
        answer = PollTaskResponse()
        task = answer.result
        task.task_run_id.CopyFrom(task_run.id)
        task.task_def_id.CopyFrom(task_run.task_def_id)
        task.attempt_number = self.attempt_number
        task.variables.extend(task_run.input_variables[:])  # A list is faster to iterate.
        if self.public_url:
            self._add_link(task.variables[0].value)
        task.created_at.CopyFrom(task_run.attempts[-1].schedule_time)
        task.source.CopyFrom(task_run.source)
        task.total_observed_checkpoints = task_run.total_checkpoints
        task.keeps_classes = self.keeps_classes
        if self.wants_plain_result:
            task.wants_plain_result = True
        if self.secret is not None:
            plain = signatures.of_task_run(self.secret, self.key, task_run)
            task.signature = signatures.with_attempt(plain, self.attempt_number) if self.signs_attempt else plain
        if task_run.permits:
            task.is_limited, task.call_permits = True, self.call_permits
        if self.states_retries:
            task.retries_left = max(0, task_run.total_attempts - self.attempt_number - 1)
            task.has_retries = task_run.total_attempts - task_run.uncounted_attempts > 1
            task.is_supervised = bool(task_run.attempts[-1].worker)
            if task_run.non_retryable or task_run.retry_on:
                task.non_retryable.extend(task_run.non_retryable)
                task.retry_on.extend(task_run.retry_on)
                if self.class_names is not None:
                    task.named_classes.CopyFrom(self.class_names.excerpt((*task.non_retryable, *task.retry_on)))
            started = task_run.attempts[-1].start_time
            task.assigned_ms = started.seconds * 1000 + started.nanos // 1_000_000
            if task_run.expiry_ms:
                task.expires_in_ms = task_run.expiry_ms - task_run.attempts[-1].start_time.ToMilliseconds()
                task.has_expired, task.backoff_ms = task.expires_in_ms <= 0, self.backoff_ms
        return answer.SerializeToString()

    def _add_link(self, assignment: VariableValue) -> None:
        grant = GuestGrant(expiry_ms=guest_links.expiry_ms(self.task_run))
        grant.MergeFrom(self.task_run.source.user_task_trigger.guest_grant)
        assignment.json_obj = guest_links.with_link(assignment.json_obj, self.secret or b"", self.public_url, grant)


class Cancellation(NamedTuple):
    """A workflow has cancelled a running attempt. Nodes pass that on to the worker that has it."""

    tenant: str
    task_run_id: bytes
    """A serialised TaskRunId."""
    attempt_number: int


class Overdue(Cancellation):
    """A supervised attempt has passed its timeout. Its worker is told, because the attempt may never have arrived."""


class Reconciliation(NamedTuple):
    """Nodes ask a worker with shared polls about attempts that may not have reached it.

    Without `attempts`, they ask about all its supervised ones. See `runs/tasks/supervision.py`.
    """

    tenant: str
    worker: bytes
    attempts: tuple[HeldAttempt, ...] = ()


class QueueChanged(NamedTuple):
    """An attempt has entered or left the task queue whose keys start with `prefix`. Empty: any queue has changed."""

    prefix: bytes


class CommandId(NamedTuple):
    """Identifies a command by the process that received it and its number there. It routes the answer back."""

    node: str
    nonce: bytes
    number: int


class ClientId(NamedTuple):
    """A request id that the client chose, with its creation time in milliseconds of cluster time."""

    text: str
    created_ms: int


class IdempotencyKey(NamedTuple):
    """A client id without a creation time. See `idempotency.py`. No header can have the NUL that marks it."""

    name: str
    """Stands for the caller's key and the request's target. It alone decides the partition of a new run."""
    fingerprint: str
    """Stands for the rest of the HTTP request. The command's bytes would not do, because a deploy can change them."""
    only_recalls: bool = False
    """The command never runs, and only asks for the result of an earlier one."""

    @classmethod
    def of(cls, id: ClientId) -> IdempotencyKey | None:
        if id.created_ms or len(parts := id.text.split("\0")) != len(cls._fields):
            return None
        return cls(parts[0], parts[1], bool(parts[2]))

    @property
    def client_id(self) -> ClientId:
        return ClientId("\0".join((self.name, self.fingerprint, "?" if self.only_recalls else "")), 0)


class Command(NamedTuple):
    """A request as it was received: the method's name, the caller, and the serialised request message."""

    method: str
    tenant: str
    principal: str  # a packed `CallerIdentity`
    id: CommandId
    client_id: ClientId | None
    request: bytes


class Batch(NamedTuple):
    """The commands of one log entry.

    `time_ms` is the leader's time, and never decreases from one entry to the next. `floors` has, for each process with
    commands in this batch, the lowest number that it still waits for. Results below it may be deleted.

    `outage_end_ms` is set in the leader's first entry after a time in which it did not serve. It is no command, because
    it must be known before the entry's timers fire.
    """

    version: int
    time_ms: int
    floors: tuple[CommandId, ...]
    commands: tuple[Command, ...]
    outage_end_ms: int = 0


class Result(NamedTuple):
    """The answer to a command or a query: the serialised response message, or a rejection.

    `awaits` is a key in the state. The query may have a different answer after the next `KeyChanged` for that key. If
    `retry_ms` is set, the same call may be accepted after that delay. LittleHorse's clients wait and retry.

    `message` is for people. Code decides by `code` and `cause`.
    """

    code: Code
    message: str
    body: bytes
    awaits: bytes = b""
    retry_ms: int = 0
    cause: RefusalCause | None = None


class Process(NamedTuple):
    """One run of a node, from its start to its exit. The nonce is new at each start."""

    node: str
    nonce: bytes


class ProcessLost(NamedTuple):
    """The process counts as lost, and its tickets were dropped. If it is alive, it submits them again."""

    process: Process


class KeyChanged(NamedTuple):
    """The state has changed at the key `place`, which callers may be waiting for."""

    place: bytes


class Forked(NamedTuple):
    """This entry ends with the fork of a split. The state with `changes` is the first state of partition `child`."""

    child: int
    changes: dict[bytes, bytes | None]


class Accepted(NamedTuple):
    """An audited command has succeeded, and was not a duplicate. `answer` is the body of its result.

    `entry` is the index of the log entry. `transaction` is the number of transactions that the entry had run by then.
    """

    entry: int
    transaction: int
    time_ms: int
    command: Command
    answer: bytes


Effect = (
    Delivery | Cancellation | Overdue | Reconciliation | QueueChanged | ProcessLost | KeyChanged | Accepted | Forked
)
"""A consequence of a transaction outside the state.

Every node sees every effect, and acts on those that concern it. `cluster/replica/services.py` dispatches them.
"""


class TransactionOutput(Struct):
    """The effects of one transaction, and a command's result once it is known. Otherwise `id` and `result` are None."""

    id: CommandId | None
    result: Result | None
    effects: tuple[Effect, ...]


DONE = Result(Code.OK, "", b"")
"""The result of most commands: success, with an empty response."""


def ok(body: bytes = b"") -> Result:
    return Result(Code.OK, "", body) if body else DONE


def refused(code: Code, message: str, retry_ms: int = 0, cause: RefusalCause | None = None) -> Result:
    """Returns a rejection. Its message is truncated, because it travels in a header of limited size."""
    return Result(code, message[: limits.MESSAGE_CHARACTERS_MAX], b"", retry_ms=retry_ms, cause=cause)


def rejected(rejection: Rejection) -> Result:
    """Returns the result of a call that has raised the rejection."""
    refusal = refused(rejection.code, rejection.message, cause=rejection.cause)
    return refusal._replace(body=rejection.body, awaits=rejection.awaits)
