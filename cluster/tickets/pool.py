"""Decides at which partition each idle ticket of a gateway waits.

A pool holds the tickets that can serve the same tasks: those of one tenant, TaskDef and revision, or of one task
set with the same exclusions. A partition has a shortage if it reports more waiting tasks than it has tickets of the
pool, and a surplus in the opposite case.

A partition that does not serve counts as having no waiting tasks. The pool keeps one invariant:

    No partition has a shortage while a ticket is in surplus, or is at no partition.

A new ticket goes to a partition with a shortage. These take turns, so a busy partition cannot keep all workers. Without
a shortage, the ticket follows the worker's last task: that run's next task then needs no further log entry.
"""

from collections import deque
from collections.abc import Collection
from typing import Final, Protocol

from konik.api.pb.task_requests_pb2 import PollTaskRequest

NOWHERE: Final = -1
"""The place of a ticket while no partition serves."""

FOLLOWED_MAX: Final = 1_000
"""How many of a demand's tasks are remembered for new tickets to follow."""

QueueKey = tuple[str, str, int]
PoolKey = QueueKey | tuple[str, bytes, bytes]
"""The tenant with the name of a queue and a revision, or with the digest of a task set and the excluded queues."""


class Demand:
    """The polls that one stream has made with the same request. Its tickets are interchangeable."""

    def __init__(self, id: int, pool: Pool, request: PollTaskRequest) -> None:
        self.id, self.pool, self.request = id, pool, request.SerializeToString()
        self.is_shared, self.excluded = request.HasField("shared"), request.shared.excluded
        self.tickets: dict[int, int] = {}
        """The partition of each ticket, by its number. There is one ticket for each poll that has no task."""
        self.followed: deque[int] = deque(maxlen=FOLLOWED_MAX)
        """The partitions of its tasks that no new ticket has followed yet."""


class Carrier(Protocol):
    """Takes tickets to partitions."""

    @property
    def serving(self) -> Collection[int]:
        """The partitions that can assign tasks now."""

    def next_number(self) -> int: ...

    def offer(self, partition: int, demand: Demand, ticket: int) -> None: ...

    def recall(self, partition: int, demand: Demand, ticket: int) -> None: ...


class Pool:
    """The tickets of one gateway that can serve the same tasks."""

    def __init__(self, id: int, key: PoolKey, carrier: Carrier) -> None:
        self.id, self.key, self._carrier = id, key, carrier
        self.demands = 0
        self._tickets: dict[int, dict[int, Demand]] = {}
        """For each place, the tickets there from the oldest to the newest."""
        self._backlogs: dict[int, int] = {}
        """The waiting tasks of each partition that has any. The partition whose turn is next comes first."""

    def add(self, demand: Demand) -> None:
        """Places the ticket for a new poll."""
        followed = demand.followed.popleft() if demand.followed else NOWHERE
        place = self._next_shortage()
        if place is None:
            place = followed if followed in self._carrier.serving else self._emptiest()
        self._place(demand, place)

    def remove_all(self, demand: Demand) -> None:
        """Forgets the demand's tickets. The caller withdraws them, and then calls `balance`."""
        for ticket in list(demand.tickets):
            self._remove(demand, ticket)

    def on_task(self, partition: int, demand: Demand, ticket: int) -> bool:
        """Uses up one of the demand's tickets for a task. Returns False if it has none, so the task is not wanted.

        A ticket that has moved can still be assigned a task at its old partition. Another ticket of the demand is then
        recalled in its stead. Returning the task could repeat forever between two slow partitions.
        """
        if not demand.tickets:
            return False
        demand.followed.append(partition)
        if partition in self._backlogs:
            self._set_backlog(partition, self._backlogs[partition] - 1)
        if ticket in demand.tickets:
            self._remove(demand, ticket)
        else:
            self._recall(demand, next(reversed(demand.tickets)))
            self.balance()
        return True

    def on_backlog(self, partition: int, tasks: int) -> None:
        self._set_backlog(partition, tasks)
        self.balance()

    def on_disconnect(self, partition: int) -> None:
        """Places the partition's tickets again, because they were withdrawn when its channel closed."""
        self._backlogs.pop(partition, None)
        self._replace(partition)
        self.balance()

    def on_serving_change(self) -> None:
        if self._carrier.serving:
            self._replace(NOWHERE)
        self.balance()

    def balance(self) -> None:
        """Moves tickets until the invariant holds.

        The newest ticket of a surplus moves, because a partition assigns its oldest ticket first.
        """
        while self._backlogs and self._tickets:
            source = max(self._tickets, key=self._surplus)
            if self._surplus(source) <= 0 or (target := self._next_shortage()) is None:
                return
            ticket, demand = next(reversed(self._tickets[source].items()))
            self._recall(demand, ticket)
            self._place(demand, target)

    def _surplus(self, place: int) -> int:
        """Returns the number of tickets minus the number of tasks that they could get."""
        tasks = self._backlogs.get(place, 0) if place in self._carrier.serving else 0
        return len(self._tickets.get(place, ())) - tasks

    def _next_shortage(self) -> int | None:
        """Returns the partition with a shortage whose turn it is, and ends its turn."""
        for partition in self._backlogs:
            if self._surplus(partition) < 0:
                self._backlogs[partition] = self._backlogs.pop(partition)
                return partition
        return None

    def _emptiest(self) -> int:
        return min(self._carrier.serving, key=lambda each: len(self._tickets.get(each, ())), default=NOWHERE)

    def _set_backlog(self, partition: int, tasks: int) -> None:
        if tasks:
            self._backlogs[partition] = tasks
        else:
            self._backlogs.pop(partition, None)

    def _replace(self, place: int) -> None:
        for ticket, demand in list(self._tickets.get(place, {}).items()):
            self._remove(demand, ticket)
            self.add(demand)

    def _place(self, demand: Demand, place: int) -> None:
        """A ticket gets a new number at each place, so that a task for its previous place is recognised."""
        ticket = self._carrier.next_number()
        demand.tickets[ticket] = place
        self._tickets.setdefault(place, {})[ticket] = demand
        if place != NOWHERE:
            self._carrier.offer(place, demand, ticket)

    def _recall(self, demand: Demand, ticket: int) -> None:
        if (place := self._remove(demand, ticket)) != NOWHERE:
            self._carrier.recall(place, demand, ticket)

    def _remove(self, demand: Demand, ticket: int) -> int:
        place = demand.tickets.pop(ticket)
        del self._tickets[place][ticket]
        if not self._tickets[place]:
            del self._tickets[place]
        return place
