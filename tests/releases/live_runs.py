"""Runs a program in the test kit of a release, and continues its state in today's."""

import pickle
import subprocess

from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_served
from konik.statemachine import meta, version
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.releases.history import release

_LAUNCHER = """
import linecache, pickle, sys, types, warnings
from konik.testing import Cluster

warnings.simplefilter("ignore")
source = sys.stdin.read()
linecache.cache["program.py"] = (len(source), None, source.splitlines(keepends=True), "program.py")
sys.modules["program"] = program = types.ModuleType("program")
exec(compile(source, "program.py", "exec"), vars(program))
result = program.before_upgrade(cluster := Cluster(retries=True))
pickle.dump((dict(cluster.engine.view.pairs), cluster.engine.now_ms, result), sys.stdout.buffer)
"""


def left_by(commit, source):
    """Calls the source's `before_upgrade(cluster)` under the release. Returns what `upgraded` takes, and the result."""
    output = subprocess.check_output([release(commit).python, "-P", "-c", _LAUNCHER], input=source.encode())
    pairs, now_ms, result = pickle.loads(output)
    return (pairs, now_ms), result


def upgraded(state, tasks):
    """Returns a test cluster of the newest version with that state, and with a worker for the tasks."""
    cluster = Cluster(retries=True)
    engine = cluster.engine
    pairs, engine.now_ms = state
    engine.view.restore(pairs | {version.KEY: keys.number(version.KNOWN)})
    engine.machine.replaced()
    engine.index = engine.number = 100_000
    engine.begin_term(meta.term(engine.view) + 1)
    run_blocking(register_served(cluster.client(), tasks))
    return cluster
