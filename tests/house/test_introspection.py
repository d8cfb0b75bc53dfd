"""Only listed files of the SDK and the test kit read frames or bytecode, which change with Python and libraries."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
BANNED = re.compile(
    r"\b(_getframe|_current_frames|currentframe|inspect\.(?:stack|trace)|walk_stack|walk_tb|settrace|setprofile"
    r"|f_(?:back|code|globals|locals)|(?:tb|gi|cr|ag)_(?:frame|code)|TracebackType(?=\()"
    r"|co_(?:code|consts|names)|(?:import|from) dis|getclosurevars)\b|(-packages)"
)
EXCEPTIONS = {
    # The name of a folder that `konik worker` does not import.
    "sdk/cli/sources.py": {"-packages"},
    # Release 0.4.0 has stored these digests.
    "sdk/compiler/codegen/factory_digests.py": {"getclosurevars"},
    # Python has no audit event for a read of the environment. Missing one only leaves a constructor unrefused.
    "sdk/compiler/translation/environment.py": {"f_code", "setprofile"},
    # Released programs depend on these checks, also for functions without a source file.
    "sdk/released_bytecode.py": {"import dis", "co_code", "co_consts", "co_names"},
    # It tests whole code objects for equality, to prove that a file is the one that Python has loaded.
    "sdk/source_files.py": {"co_consts"},
    # A lambda has no name, so its names and constants tell it from another. A mismatch only fails a retry.
    "sdk/language/call_digests.py": {"co_consts", "co_names"},
    # It recognises the usual default factories by their names. One that it misses only gets a validation step.
    "sdk/values/class_code.py": {"co_names"},
    # Only the stack shows that `once` is called in a loop. One that it misses leaves the check of repeated parts.
    "sdk/outbox/loops.py": {"currentframe", "f_back", "f_code", "f_globals", "f_locals", "import dis"},
    # pydantic does not say which validator has raised. One that it misses only has its refusal reported to the sender.
    "sdk/values/codec/validated.py": {"f_code", "tb_frame"},
    # It shows a validator's message only if that is a constant, or if the validator has seen no masked field.
    "sdk/values/reasons.py": {"co_consts", "f_code", "f_locals", "walk_tb"},
    # It prints where an attempt has timed out, and decides nothing.
    "sdk/worker/executors.py": {"_current_frames", "cr_frame"},
    # asyncio has no other way to tell that a task waits for its Lock. A test would last as long as the timeout.
    "testing/attempts.py": {"cr_code"},
}


def test_only_the_listed_files_name_frames_or_bytecode():
    found = {}
    for file in (*ROOT.glob("sdk/**/*.py"), *ROOT.glob("testing/**/*.py")):
        if names := {each[0] for each in BANNED.finditer(file.read_text())}:
            found[file.relative_to(ROOT).as_posix()] = names
    assert found == EXCEPTIONS
