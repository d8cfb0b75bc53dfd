"""`extras.json` has the outbox's tables and the envelopes of values, as every release since 0.3.0 writes them."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.releases.history import ROOT


@pytest.mark.slow
def test_the_data_outside_the_cluster_keeps_its_formats():
    current = subprocess.check_output([sys.executable, "-m", "tests.releases.extras"], cwd=ROOT)
    assert json.loads(current) == json.loads(Path(__file__).with_name("extras.json").read_text())
