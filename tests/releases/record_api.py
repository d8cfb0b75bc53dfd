"""Records the public API and the example programs of a release, from git history.

python -m tests.releases.record_api [COMMIT...]    # by default the last release
"""

import shutil
import subprocess
import sys
from pathlib import Path

from tests.releases.history import LAST_RELEASE, ROOT, SINCE_0_3, NotInHistoryError, release

HERE = Path(__file__).parent
EXAMPLES = ("examples/quickstart/with_konik_sdk.py", "examples/orders/*.py")
"""Programs that a release shipped. Users copy them, so they must keep running unchanged."""


def extras(python, *parts):
    return subprocess.check_output([python, "-m", "tests.releases.extras", *parts], cwd=ROOT)


def record(commit):
    exported, directory = release(commit), HERE / commit
    (directory / "programs").mkdir(parents=True, exist_ok=True)
    command = [exported.python, "-P", HERE / "public_api.py", exported.source]
    (directory / "api.json").write_bytes(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)
    if commit in SINCE_0_3:
        (directory / "extras.json").write_bytes(extras(exported.python))
    for pattern in EXAMPLES:
        for file in exported.source.glob(pattern):
            shutil.copyfile(file, directory / "programs" / file.name)


if __name__ == "__main__":
    try:
        for each in sys.argv[1:] or [LAST_RELEASE]:
            print(f"recording the public API of {each}", flush=True)
            record(each)
    except NotInHistoryError as error:
        sys.exit(str(error))
