"""The parts of `make benchmark`, in the order in which they run."""

from collections.abc import Awaitable, Callable

from scripts.benchmark.parts import (
    computations,
    corners,
    disk,
    encryption,
    features,
    inbox,
    json_routes,
    peers,
    records,
    release,
    sizes,
    state,
    uploads,
    verdicts,
    words,
)

Part = Callable[..., Awaitable[None]]
"""It takes a `Session` and its options. The first line of its docstring describes it in the list of parts."""

DEFAULT: dict[str, Part] = {
    "sizes": sizes.small,
    "large-values": sizes.large,
    "steps": release.steps,
    "tls": features.tls,
    "saga": release.saga,
    "feed": features.feed,
    "limits": features.limit,
    "jobs": release.jobs,
    "workers": release.workers,
    "pauses": release.pauses,
    "instructions": release.instructions_per_task,
    "general-path": release.general_path,
    "fan-outs": features.fan_outs,
    "failover": features.leader_kills,
}

PARTS: dict[str, Part] = {
    "warm-up": sizes.warm_up_again,
    **DEFAULT,
    "partitions": features.partitions,
    "computations": computations.computations,
    "records": records.records,
    "corners": corners.corners,
    "encryption": encryption.encryption,
    "inbox": inbox.inbox,
    "json-start": json_routes.start,
    "json-worker": json_routes.worker,
    "verdicts": verdicts.verdicts,
    "uploads": uploads.uploads,
    "flood": uploads.flood,
    "words": words.words,
    "disk": disk.disk,
    "state": state.state,
    "queues": peers.queues,
    "peers": peers.peers,  # It leaves the machine's network, so it comes last.
}

PROGRAMS = {
    "instructions": ["valgrind"],
    "general-path": ["valgrind"],
    "words": ["valgrind"],
    "queues": ["redis-server"],
    "peers": ["initdb", "ip"],
}
"""The programs of `tests/programs.py` that are installed before the first part starts."""
