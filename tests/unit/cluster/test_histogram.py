"""A node's histograms keep their bounds' spelling, and stay apart from those of an application."""

import os
import subprocess
import sys

from konik.cluster.histogram import COUNTS, SECONDS, distribution, new_histogram


def test_the_bounds_are_written_as_in_earlier_releases():
    for bounds in SECONDS, COUNTS:
        assert [bound for bound, _ in distribution(new_histogram(bounds)).buckets] == [*map(str, bounds), "+Inf"]


def test_an_applications_multiprocess_directory_is_not_used(tmp_path):
    program = "from konik.cluster.histogram import new_histogram; new_histogram([1]).observe(1)"
    subprocess.run([sys.executable, "-c", program], env=os.environ | {"PROMETHEUS_MULTIPROC_DIR": tmp_path}, check=True)
    assert list(tmp_path.iterdir()) == []
