"""Elections: when a replica campaigns, and how a voter answers (Raft §5.2, §5.4.1; thesis §9.6).

A vote must never be sent before it is durable. A pre-vote must never change the term of either side.
"""

from konik.cluster.raft import quorum
from konik.cluster.raft.messages import RequestVote, TimeoutNow, VoteAnswer
from konik.cluster.raft.roles import Candidate, Follower, Leader
from konik.cluster.raft.rules import leader
from konik.cluster.raft.state import State


def tick(state: State, role: Follower | Candidate) -> None:
    """Campaign if the deadline has passed and this replica has a vote."""
    if state.now < state.campaign_due(role):
        return
    if state.is_voter:
        campaign(state, pre=True)
    else:
        state.follow(None)


def campaign(state: State, pre: bool, is_asked: bool = False) -> None:
    """Ask every other voter for its vote in a new term or, with `pre`, whether it would give it."""
    if not pre:
        state.enter(state.term + 1, state.me)
    state.role = candidate = Candidate(pre, state.election_deadline(), {state.me: True}, is_asked)
    # A pre-vote names the term that the candidate would enter, which is one above its own.
    request = RequestVote(state.term + pre, pre, state.log.last, state.log.last_term)
    for peer in state.voting_peers:
        state.outbox.send(peer, request)
    count(state, candidate)


def count(state: State, candidate: Candidate) -> None:
    """With a majority of grants, move from pre-votes to votes or become the leader. Stop if a majority refuses."""
    needed = quorum.needed(len(state.voting_peers) + 1)
    granted = sum(candidate.votes.values())
    if granted >= needed:
        if candidate.pre:
            campaign(state, pre=False)
        else:
            leader.become_leader(state, is_successor=candidate.is_asked)
    elif len(candidate.votes) - granted >= needed:
        # After a refusal, retry soon, because its cause is usually brief. Without answers, a candidate waits for a full
        # timeout instead: with slow disks, earlier retries would raise the term forever.
        state.follow(None, state.campaign_at(state.settings.retry_min, state.settings.retry_max))


def on_request_vote(state: State, sender: str, request: RequestVote) -> None:
    """Grant a vote if the sender's log is up to date, and this term has no leader and no vote for another node.

    Grant a pre-vote if the sender's log is up to date and there is no live leader.
    """
    log = state.log
    # Only a candidate whose log is as up to date as a majority's is sure to hold every committed entry (Raft §5.4.1).
    current = (request.last_term, request.last_index) >= (log.last_term, log.last)
    if request.pre:
        granted = current and request.term > state.term and not has_live_leader(state)
        # A refusal must carry at least the candidate's current term, or the candidate would ignore it as stale.
        term = request.term if granted else max(state.term, request.term - 1)
        state.outbox.send(sender, VoteAnswer(term, True, granted))
        return
    # A repeated request gets the same vote again. Once the term has a leader, no other candidate can win it.
    granted = current and state.vote in (None, sender) and state.leader_of_term is None
    # Only the first grant resets the election timeout, so that repeated requests cannot postpone a campaign.
    if granted and state.vote is None:
        state.enter(state.term, sender)
        state.follow(None)
    state.outbox.send(sender, VoteAnswer(state.term, False, granted))


def has_live_leader(state: State) -> bool:
    """Whether this replica is the leader or has heard from it recently, so that an election would be disruptive."""
    role = state.role
    if isinstance(role, Follower):
        heard_lately = state.now < role.heard + state.settings.min_timeout
        return role.leader is not None and role.connected and heard_lately
    return isinstance(role, Leader)


def on_vote_answer(state: State, sender: str, answer: VoteAnswer) -> None:
    """Count the answer if it comes from a voter and belongs to the current election."""
    candidate = state.role
    # A late pre-vote must not count as a vote, because it binds its sender to nothing.
    if not isinstance(candidate, Candidate) or answer.pre is not candidate.pre or sender not in state.voting_peers:
        return
    # A granted pre-vote carries the term that was asked for, which is one above the candidate's.
    if answer.term == state.term + (answer.pre and answer.granted):
        candidate.votes[sender] = answer.granted
        count(state, candidate)


def on_timeout_now(state: State, sender: str, order: TimeoutNow) -> None:
    """Campaign at once, at the leader's request. Skips pre-votes, which peers refuse while the leader is alive.

    With a handicap, ignore the leader's first request: it may not know. If it asks again, it has no better successor.
    """
    role = state.role
    # The request may be late: this replica may have given up on that leader, or may no longer be a voter.
    if isinstance(role, Follower) and role.leader == sender and state.is_voter:
        if state.handicap and not role.has_declined:
            role.has_declined = True
        else:
            campaign(state, pre=False, is_asked=True)


def on_connection(state: State, follower: Follower, up: bool) -> None:
    """Campaign soon after losing the connection to the leader, because its process has probably died.

    Voters wait for different times, in the order of their names, to avoid a split vote.
    """
    follower.connected = up
    if up or not state.is_voter:
        return
    settings = state.settings
    rank = sum(peer < state.me for peer in state.voting_peers if peer != follower.leader)
    wait = settings.leader_gone + rank * settings.leader_gone_rank
    follower.deadline = min(follower.deadline, state.campaign_at(wait, wait))
