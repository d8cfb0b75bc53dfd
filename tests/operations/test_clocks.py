"""Real nodes whose clocks are two hours ahead."""

import pytest

from tests.chaos import stepped_server
from tests.operations.runbooks import PARTITIONED, START_SECONDS_MAX, Stepped, addresses, configure
from tests.polling import eventually
from tests.processes.health import until_problems
from tests.processes.server_processes import replicas_of

pytestmark = pytest.mark.slow

HOURS = 7_200.0
WRONG = "konik-1"
"""By its name, it is the founder, the first to campaign, the first choice of a transfer, and a preferred leader."""


@pytest.fixture
def machines(tmp_path):
    with Stepped(tmp_path) as machines:
        for name, node in machines.nodes.items():
            node.command = stepped_server.command(tmp_path / f"{name}.clock")
        machines.clock(WRONG).seconds = HOURS
        yield machines


def start(machines, *names):
    machines.follow(f"# on {', '.join(names or machines.nodes)}\nsystemctl start konik")
    eventually(lambda: all(node.status() for node in machines.running), "all nodes serve", START_SECONDS_MAX)


def fit_leader(machines):
    """Waits until other nodes lead all partitions, and returns the leader of partition 0."""

    def look():
        replicas = replicas_of(filter(None, [machines.nodes[WRONG].status()]))
        leaders = [each[WRONG].leader for _, each in sorted(replicas.items()) if WRONG in each]
        fit = {node.name for node in machines.running} - {WRONG}
        return 0 < len(leaders) == len(replicas) and {*leaders} <= fit and leaders[0]

    return eventually(look, "nodes with correct clocks lead", START_SECONDS_MAX)


def assert_one_clock_has_no_effect(machines):
    machines.whole(3)
    stopped = fit_leader(machines)
    machines.nodes[stopped].terminate()
    fit_leader(machines)
    start(machines, stopped)
    until_problems([machines.nodes[WRONG].client], f"clock-wrong {WRONG}")


def test_one_wrong_clock_has_no_effect_and_the_effect_of_three_is_reported(machines):
    configure(machines, lambda text: PARTITIONED + text)
    for node in machines.nodes.values():
        node.data.parent.mkdir(parents=True, exist_ok=True)
        node.bootstrap()
    eventually(lambda: all(node.status() for node in machines.running), "all nodes serve", START_SECONDS_MAX)
    assert_one_clock_has_no_effect(machines)
    fit_leader(machines)
    refusal = machines.type(f"! konik leader transfer {WRONG} --server konik-1.example.org:2023 2>&1")
    assert f"the clock of {WRONG} is 7," in refusal and "s ahead of the others" in refusal

    for name, node in machines.nodes.items():
        node.kill()
        machines.clock(name).seconds = HOURS
    start(machines)
    until_problems(addresses(machines))
    for name in machines.nodes:
        machines.clock(name).seconds = 0.0
    for problem in until_problems(addresses(machines), "time-offset 0", "time-offset 1").problems:
        assert "2.0 h ahead" in problem.message and "in about 20.0 h" in problem.message
