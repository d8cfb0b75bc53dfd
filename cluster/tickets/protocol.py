"""The messages between a gateway's dispatcher and a partition's relay.

A message is a tuple of a tag and its fields. A channel delivers messages in order, and loses them only by closing. The
gateway numbers its pools, demands, followers and tickets, and never uses a number twice.
"""

from collections.abc import Callable
from typing import Any, Final, Protocol

Message = tuple[Any, ...]

# From the gateway.
WATCH: Final = 0
"""(pool, tenant, queue_name, revision): report the number of waiting tasks that such a worker could serve."""
UNWATCH: Final = 1
"""(pool)"""
OPEN: Final = 2
"""(demand, pool, serialised PollTaskRequest): precedes the demand's first ticket on this channel."""
CLOSE: Final = 3
"""(demand): withdraw all its tickets."""
OFFER: Final = 4
"""(demand, ticket)"""
RECALL: Final = 5
"""(demand, ticket): withdraw the ticket. It can still be assigned a task until the withdrawal is applied."""
WRITTEN: Final = 6
"""(tickets): their tasks were written to the workers' streams."""
UNWRITTEN: Final = 7
"""(ticket): no worker has seen its task, or ever will."""
FOLLOW: Final = 8
"""(follower, tenant, task_def, worker_id, serialised HeldAttempts): report the worker's cancelled attempts."""
UNFOLLOW: Final = 9
"""(follower)"""
RETIRE: Final = 10
"""(): withdraw all tickets, because the gateway is about to close the channel. It still answers each TASK."""
CONNECT: Final = 11
"""(follower, tenant, serialised PollTaskRequest, serialised TaskSet, serialised HeldAttempts)

Like FOLLOW, for a worker with shared polls. It counts as connected until UNFOLLOW.
"""
OPEN_SHARED: Final = 12
"""(demand, tenant, serialised PollTaskRequest): like OPEN, for the shared polls of a connected worker."""

# From the partition.
HEARTBEAT: Final = 20
"""(is_serving): whether the partition can assign tasks now."""
BACKLOG: Final = 21
"""(pool, tasks): the number of waiting tasks, up to `backlogs.COUNTED_MAX`."""
TASK: Final = 22
"""(demand, ticket, serialised PollTaskResponse, serialised TaskRunId, attempt_number, timeout_s)

The gateway answers each one with WRITTEN or UNWRITTEN.
"""
CANCELLED: Final = 23
"""(follower, serialised HeldAttempt)"""
RETIRED: Final = 24
"""(): answers RETIRE. No TASK follows."""
OVERDUE: Final = 25
"""(follower, serialised HeldAttempt)"""
EXPECTED: Final = 26
"""(follower, serialised HeldAttempt)"""

NOTICES: Final = (CANCELLED, OVERDUE, EXPECTED)
"""In the order of `Notices`."""

HEARTBEAT_SECONDS: Final = 0.25
SILENT_SECONDS_MAX: Final = 1.0
"""A partition that sends no heartbeat for this long, or applies none of its pending commands, does not serve."""


class Channel(Protocol):
    """The gateway's end of a connection to one replica of a partition."""

    @property
    def is_outdated(self) -> bool:
        """Whether a new channel would lead to a better replica, such as the one on this node after its restart."""

    def send(self, message: Message) -> None:
        """Queues the message. Does nothing once the channel has closed."""

    def close(self) -> None:
        """Closes the channel after the queued messages. No callback is called afterwards."""


Connect = Callable[[int, Callable[[Message], None], Callable[[], None]], Channel]
"""Opens a channel. Takes the partition, a callback for each message, and one for the channel's failure.

Neither callback is called from within this function or from `Channel.send`.
"""
