from konik.cluster.operations.health import transfers
from tests.unit.cluster.operations.surveys import Sketch


def test_transfers_are_listed_with_their_progress_and_are_no_problem():
    sketch, sizes = Sketch(), {"done_bytes": 3 << 20, "total_bytes": 2 << 30}
    sketch.status("a", 1).transfers.add(purpose="snapshot", phase="sending", peer="b", **sizes)
    sketch.status("c").transfers.add(purpose="backup", phase="copying", **sizes)
    assert list(transfers.describe(sketch.survey())) == [
        "partition 1 on a is sending a snapshot to b: 3 of 2,048 MiB",
        "partition 0 on c is copying its state for a backup: 3 of 2,048 MiB",
    ]
    assert not sketch.problems()
