"""Membership changes on the leader: adding and removing nodes, and promoting learners to voters.

Each change is an entry of its own, and must be committed before the next one starts. An operator's command therefore
calls `add` or `remove` repeatedly, on the current leader, until it returns True.
"""

from collections.abc import Callable, Collection, Iterable

import structlog

from konik.cluster.clock import Clock
from konik.cluster.consensus.driver import Driver
from konik.cluster.consensus.network import Hello, Peer
from konik.cluster.peers.fence import has_data
from konik.cluster.raft import quorum
from konik.cluster.raft.membership import FOUNDER, Member, Membership
from konik.cluster.raft.progress import Mode
from konik.statemachine.partitions import generations
from konik.statemachine.rejection import Rejection, failed_precondition
from konik.statemachine.storage.transaction import Readable
from konik.statemachine.topology import removals

ASKS_SECONDS = 5.0
"""How long a request to join stays valid. A node repeats its request until it is added or stopped."""

REMOVED_SECONDS = 30.0
"""How long a removed member must be silent, which shows that it was stopped, before it is admitted automatically.

It applies only to a removal that the state does not record, because its machine version was too low.
"""

SILENT_SECONDS = 1.0
"""A member that has been silent for longer than this counts as unresponsive."""

BEHIND_ENTRIES_MAX = 64
"""A node that lags by at most this many entries has caught up. As many can arrive while a change is written."""

log = structlog.get_logger()


class Members:
    """Membership changes. Every node calls the `on_…` handlers, because it may become the leader."""

    def __init__(
        self,
        me: str,
        driver: Callable[[], Driver],
        peer: Callable[[str], Peer | None],
        ahead: Callable[[str], Hello | None],
        met: Callable[[str], bytes | None],
        version: Callable[[], int],
        may_vote: Callable[[str], bool],
        clock: Clock,
        state: Readable,
    ) -> None:
        """The callbacks describe the connections and the state:

        * `peer(name)`: the connected member with that name, or None.
        * `ahead(name)`: the connected node with that name that is not in this node's membership, or None.
        * `met(name)`: the data directory id that a founder had at its first connection, or this node's own.
        * `version()`: the active version of the state machine.
        * `may_vote(name)`: whether that learner has applied its backlog; see `ApplyLag`.
        """
        self._me, self._driver, self._clock, self._state = me, driver, clock, state
        self._peer, self._ahead, self._met, self._version = peer, ahead, met, version
        self._may_vote = may_vote
        self._applicants: dict[str, tuple[Hello, float]] = {}
        """The nodes that were refused because they are not members, with the time of their last attempt."""
        self._listed = frozenset[str]()
        """The names of the members."""
        self._removed: dict[str, float] = {}
        """The members that were removed while this process ran, with the time of their last attempt to connect."""
        self._last_refusal = ""
        """The last refusal that was logged, so that repeated attempts do not log it again."""

    def on_membership(self, names: Iterable[str], *, votes: bool = True) -> None:
        """Records the members' names. Called on every node whenever the membership changes.

        `votes` is whether this node is a voter in it. A node that is joining passes through its configured members and
        old memberships, so a name that disappears meanwhile was not just removed by an operator.
        """
        listed = frozenset(names)
        self._removed = {name: heard for name, heard in self._removed.items() if name not in listed}
        if votes:
            self._removed.update(dict.fromkeys(self._listed - listed, self._clock.monotonic()))
        self._listed = listed

    def on_applicant(self, hello: Hello) -> None:
        """Records that a non-member with this cluster's id tried to connect. An operator may add it."""
        now = self._clock.monotonic()
        heard = self._removed.pop(hello.node, None)
        if heard is not None and now - heard < REMOVED_SECONDS:
            self._removed[hello.node] = now
        for name in [name for name, (_, asked) in self._applicants.items() if now - asked > ASKS_SECONDS]:
            del self._applicants[name]
        self._applicants[hello.node] = hello, now

    def add(self, name: str) -> bool:
        """Adds the node that is asking to join under that name. It replaces an existing member of the same name.

        Returns True once the node is a voter and that change is committed. Raises Rejection (FAILED_PRECONDITION) if
        the node cannot be added.
        """
        core = self._driver().core
        member, applicant = core.membership.get(name), self._applicant(name)
        # An earlier call may have added the node already. It then only has to be promoted.
        if member is not None and (applicant is None or member.directory == applicant.directory.hex()):
            if applicant is None and name != self._me and not self._is_running(member):
                raise failed_precondition(
                    f"{name} is a member and does not answer; if its disk was lost, start it with --join and try again"
                )
            return member.votes and self.is_settled()
        if applicant is None:
            empty = " on an empty data directory" if removals.has_retired(self._state, name) else ""
            raise failed_precondition(
                f"no node {name} asks to join: start it with --join{empty}, and with the members in its configuration"
            )
        # A founder that was removed may return with its original directory. Any other was bootstrapped again.
        if applicant.founder and (member is not None or applicant.directory != self._met(name)):
            raise failed_precondition(
                f"{name} was started with --bootstrap, which makes a new cluster: empty its data directory and start "
                "it with --join"
            )
        if member is not None and self._is_running(member):
            raise failed_precondition(
                f"{name} is running, and another node of that name asks to join: stop the one that is to be replaced"
            )
        if applicant.machine_version < self._version():
            raise failed_precondition(
                f"the cluster uses version {self._version()} of the state machine, but {name} knows only up to "
                f"{applicant.machine_version}: upgrade {name} first, or raise its `max_machine_version`"
            )
        newcomer = Member(name, False, applicant.directory.hex(), applicant.peer_address, applicant.client_address)
        self._change_safely(core.membership.including(newcomer))
        return False

    def admit(self, only: Collection[str] | None = None) -> None:
        """Adds the nodes that ask to join, one at a time, and logs those that cannot be added now.

        A node that an operator removed is admitted only with a new data directory. With `only`, exactly the nodes
        with those names are admitted.
        """
        now = self._clock.monotonic()
        asking = (name for name, (_, asked) in self._applicants.items() if now - asked <= ASKS_SECONDS)
        wanted = (name for name in asking if (not self._is_held_off(name) if only is None else name in only))
        for name in sorted(wanted):
            try:
                self.add(name)
            except Rejection as refusal:
                if refusal.message != self._last_refusal:
                    self._last_refusal = refusal.message
                    log.warning("a node asks to join but cannot be added now", peer=name, reason=refusal.message)

    def _is_held_off(self, name: str) -> bool:
        if removals.has_retired(self._state, name):
            return self._applicant(name) is None
        return name in self._removed

    def removed_at(self, hello: Hello) -> int | None:
        """Returns a committed index by which the sender of `hello` had left for ever, or None if it may be a member.

        A membership that lacks the node proves nothing alone, because this replica may lag.
        """
        core = self._driver().core
        member = core.membership.get(hello.node)
        if member is not None and member.directory in _directories(hello):
            return None
        if hello.generation > generations.own(self._state):  # A recovery has superseded this replica's records.
            return None
        return core.commit if self._is_retired(hello) and self.is_settled() else None

    def is_member_at(self, index: int) -> bool:
        """Whether this replica has committed that entry and is still a member, so a notice of removal is outdated."""
        core = self._driver().core
        return core.commit >= index and self._me in core.membership.names

    def _is_retired(self, hello: Hello) -> bool:
        missed = range(hello.generation + 1, generations.own(self._state) + 1) if has_data(hello) else ()
        directories = (*_directories(hello), *map(removals.before_generation, missed))
        return any(removals.is_retired(self._state, hello.node, directory) for directory in directories)

    def is_left_behind(self, name: str) -> bool:
        """Whether this partition was recovered, and the node is not a member. It cannot return with its data."""
        return generations.own(self._state) > 0 and name not in self._driver().core.membership.names

    def remove(self, name: str) -> bool:
        """Removes the member with that name. Returns True once its removal is committed.

        Raises Rejection (FAILED_PRECONDITION) if it cannot be removed.
        """
        membership = self._driver().core.membership
        if membership.get(name) is None:
            return self.is_settled()
        if name == self._me:
            raise failed_precondition(f"{name} is the leader: transfer leadership first, with `konik leader transfer`")
        self._change_safely(membership.excluding(name))
        return False

    def name_founders(self) -> None:
        """Records the data directory ids of the founders that this node has met in the membership.

        From then on, no node can mistake a different directory for a founder's.
        """
        membership = listed = self._driver().core.membership
        for founder in membership.unnamed:
            if (directory := self._met(founder.name)) is not None:
                listed = listed.including(founder._replace(directory=directory.hex()))
        if listed != membership:
            self._change(listed)

    def promote_learner(self) -> None:
        """Promotes one learner to a voter, once it has received the log and applied it."""
        core = self._driver().core
        for member in core.membership.members:
            name = member.name
            # A voter that lags counts towards the majority without helping to reach it, and could stall commits.
            if not member.votes and self._answers(name) and self._has_caught_up(name) and self._may_vote(name):
                self._change(core.membership.including(member._replace(votes=True)))
                return

    def _change_safely(self, membership: Membership) -> None:
        """Starts a requested change, unless too few healthy voters would remain to commit entries."""
        voters = membership.voters
        others = [name for name in voters if name != self._me]
        silent = [name for name in others if not self._answers(name)]
        behind = [name for name in others if name not in silent and not self._has_caught_up(name)]
        if len(voters) - len(silent) - len(behind) < quorum.needed(len(voters)):
            trouble = [f"{name} does not answer" for name in silent] + [f"{name} is behind" for name in behind]
            raise failed_precondition(f"the cluster would stop, since it needs a majority: {', '.join(trouble)}")
        self._change(membership)

    def _change(self, membership: Membership) -> None:
        """Starts the change, unless another one is in progress."""
        if self._driver().change(membership) is not None:
            log.info("changing the members", to=str(membership))

    def is_settled(self) -> bool:
        """Whether the current membership is committed."""
        core = self._driver().core
        return core.commit >= core.membership_since

    def is_up_to_date(self, name: str) -> bool:
        """Whether that other member is a voter that answers this leader and has caught up."""
        return name in self._driver().core.membership.voters and self._answers(name) and self._has_caught_up(name)

    def _applicant(self, name: str) -> Hello | None:
        """Returns the Hello of the non-member with that name, if it is connected or was refused recently."""
        hello, asked = self._applicants.get(name, (None, 0.0))
        hello = self._ahead(name) or (hello if self._clock.monotonic() - asked <= ASKS_SECONDS else None)
        return None if hello is None or self._is_retired(hello) else hello

    def _is_running(self, member: Member) -> bool:
        """Whether the member is running. A learner may still be receiving a snapshot, so it need not acknowledge."""
        return self._answers(member.name) if member.votes else self.is_heard(member.name)

    def _answers(self, name: str) -> bool:
        """Whether the member has been heard recently, and has acknowledged an entry in this term."""
        progress = self._driver().core.progress.get(name)
        return progress is not None and progress.match > 0 and self.is_heard(name)

    def is_heard(self, name: str) -> bool:
        """Whether the member is connected, and has been heard recently or the term has just started."""
        progress = self._driver().core.progress.get(name)
        if progress is None or self._peer(name) is None:
            return False
        return self._clock.monotonic() - progress.heard <= SILENT_SECONDS

    def _has_caught_up(self, name: str) -> bool:
        """Whether the member has all but the last few entries."""
        core = self._driver().core
        progress = core.progress[name]
        return progress.mode is Mode.REPLICATE and core.log.last - progress.match <= BEHIND_ENTRIES_MAX


def _directories(hello: Hello) -> tuple[str, ...]:
    """Returns the directory ids under which a membership can list the sender of `hello`."""
    return (hello.directory.hex(), *(FOUNDER if hello.founder else ()))
