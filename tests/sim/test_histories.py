"""What clients saw of shared objects is enough to notice a breach that nothing else looks for."""

from pathlib import Path

from konik.statemachine.entry import Result
from tests.sim.guarantees import Asked, Promises
from tests.sim.nodes import Nodes, run

SECONDS = 6.0


class Unwatched(Promises):
    """Nobody looks at answers and at what is read."""

    def answered(self, request: Asked, result: Result) -> None: ...

    def read(self, node: str, wf_run: str, found: Result) -> None: ...


class Histories(Nodes):
    """Whole nodes of which clients' histories tell alone."""

    def __init__(self, *arguments: object) -> None:
        super().__init__(*arguments)
        self.promises = Unwatched()


def test_histories_alone_find_no_promise_broken(seed: int, tmp_path: Path) -> None:
    run(seed, SECONDS, tmp_path, kind=Histories)
