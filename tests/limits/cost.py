"""Counts the work and the memory of requests. Nothing is timed.

Work is the number of function calls, including those of C functions. Memory is the growth of the resident set, because
protobuf allocates outside Python's heap. Each measurement runs in a forked process, on a copy of the prepared state.
"""

import cProfile
import os
import pickle
import resource
import sys
import traceback
import warnings
from typing import NamedTuple

from konik.statemachine.entry import rejected
from konik.statemachine.limits import admission
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Rejection

ADDRESS_SPACE_BYTES_MAX = 6 << 30
CPU_SECONDS_MAX = 300
"""These two only end a process that runs away, as a regular expression can without making any calls."""

CALLS_MAX = 25_000_000
MEGABYTES_MAX = 256
"""What any admitted request may cost."""

RSS_BYTES = 1 if sys.platform == "darwin" else 1024


class Cost(NamedTuple):
    outcome: object
    calls: int
    """Of the most expensive entry, query or check of limits."""
    megabytes: int

    def is_within(self, calls=CALLS_MAX, megabytes=MEGABYTES_MAX):
        return self.calls <= calls and self.megabytes <= megabytes


class Meter:
    """Sends requests to a cluster as an API server does, and counts the calls of each step."""

    def __init__(self, cluster):
        self.cluster, self.calls = cluster, 0

    def counted(self, work, *arguments):
        profile = cProfile.Profile()
        try:
            return profile.runcall(work, *arguments)
        finally:
            self.calls = max(self.calls, sum(each.callcount for each in profile.getstats()))
            if self.cluster.unexpected:
                raise self.cluster.unexpected.pop()

    def send(self, method, raw):
        try:
            raw = self.counted(admission.canonical, METHODS[method].request, raw)
        except Rejection as rejection:
            return rejected(rejection)
        return self.apply(method, raw)

    def apply(self, method, raw):
        """Skips the limits, as an entry of an earlier release does."""
        cluster = self.cluster
        if METHODS[method].kind is MethodKind.QUERY:
            return self.counted(cluster.machine.query, method, cluster.tenant, cluster.principal, raw)
        command = cluster.command(method, METHODS[method].request())._replace(request=raw)
        return self.counted(cluster.apply, command)[0]

    def wait(self, *pauses_s):
        for seconds in pauses_s:
            self.counted(self.cluster.wait, seconds)


def measure(cluster, scenario):
    """Returns the Cost of `scenario(meter)`, and leaves the cluster unchanged."""
    reading, writing = os.pipe()
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # The child uses no thread's locks.
        child = os.fork()
    if not child:
        try:
            with open(writing, "wb") as pipe:
                pickle.dump(_measured(cluster, scenario), pipe)
        finally:
            os._exit(0)
    os.close(writing)
    with open(reading, "rb") as pipe:
        answer = pipe.read()
    _, status = os.waitpid(child, 0)
    cost = pickle.loads(answer) if answer else f"the process was killed with status {status}"
    assert isinstance(cost, Cost), cost
    return cost


def _measured(cluster, scenario):
    resource.setrlimit(resource.RLIMIT_CPU, (CPU_SECONDS_MAX, CPU_SECONDS_MAX))
    if sys.platform == "linux":
        resource.setrlimit(resource.RLIMIT_AS, (ADDRESS_SPACE_BYTES_MAX, ADDRESS_SPACE_BYTES_MAX))
    meter, before = Meter(cluster), _peak_bytes()
    try:
        outcome = scenario(meter)
    except Exception:
        return traceback.format_exc()[-2_000:]
    return Cost(outcome, meter.calls, (_peak_bytes() - before) >> 20)


def _peak_bytes():
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * RSS_BYTES
