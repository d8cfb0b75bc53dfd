"""The program of `versions.in_new_process`. It makes the call that is pickled in a file, and puts the result there."""

import pickle
import sys
from pathlib import Path

import konik.bench
lazy from konik.bench.cluster import run_measurement

# A worker's child processes also run these lines, because they import the main module.
ROOT = Path(__file__).parents[2]
konik.bench.__path__ = [str(ROOT / "bench")]
sys.path.append(str(ROOT))

if __name__ == "__main__":
    file = Path(sys.argv[1])
    load, arguments = pickle.loads(file.read_bytes())
    file.write_bytes(pickle.dumps(run_measurement(load(*arguments))))
