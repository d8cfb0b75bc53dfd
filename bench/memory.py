"""What memory the nodes hold while WfRuns are started, and whether it grows with their number."""

from collections import defaultdict
from collections.abc import Mapping
from statistics import mean


class Samples:
    """What each node held at many moments of a load that starts `wf_runs` in all."""

    def __init__(self, wf_runs: int) -> None:
        self._wf_runs = wf_runs
        self._by_quarter: defaultdict[str, defaultdict[int, list[int]]] = defaultdict(lambda: defaultdict(list))

    def add(self, started: int, held: Mapping[str, int]) -> None:
        """Note the bytes that these nodes hold, now that so many WfRuns are started."""
        for node, size in held.items():
            self._by_quarter[node][4 * started // self._wf_runs].append(size)

    def most(self) -> dict[str, int]:
        """The bytes that each node has held at most, also after the load."""
        return {node: max(map(max, quarters.values())) for node, quarters in self._by_quarter.items()}

    def growth(self) -> dict[str, float]:
        """By what share each node's mean in the last quarter of the load is above its mean in the second.

        The first is for warming up. A node that was not looked at in both is left out.
        """
        return {
            node: mean(quarters[3]) / mean(quarters[1]) - 1
            for node, quarters in self._by_quarter.items()
            if quarters.keys() >= {1, 3}
        }
