"""Types, tasks and workflows with Stored and Sealed values."""

import base64
import hashlib
from dataclasses import dataclass
from typing import Annotated

from konik.sdk import Event, Sealed, Stored, task, workflow

KEY, OTHER_KEY = bytes(range(32)), bytes(range(1, 33))
SECRET = "078-05-1120"

Secret = Annotated[str, Sealed()]
Scan = Annotated[bytes, Stored()]
Notes = Annotated[str, Stored(), Sealed()]

go = Event("go", str)


@dataclass
class Patient:
    name: str
    ssn: Secret
    scan: Scan | None = None


@task
def upper(text: Secret) -> Secret:
    return text.upper()


@task
def size(scan: Scan) -> int:
    return len(scan)


@task
async def doubled(scan: Scan) -> Scan:
    return scan * 2


@workflow
def later_size(scan: Scan) -> int:
    go.wait("size")
    return size(scan)


@workflow
def echo(scan: Scan) -> Scan:
    return scan


def files(directory):
    return sorted(each for each in directory.rglob("*") if each.is_file())


def state_of(cluster):
    return b"".join(key + value for key, value in cluster.engine.view.pairs.items())


def assert_hidden(cluster, objects):
    kept = state_of(cluster) + b"".join(str(each).encode() + each.read_bytes() for each in files(objects))
    assert b"$sealed" in kept or b"+sealed" in kept
    for form in (SECRET.encode(), base64.b64encode(SECRET.encode()[:9]), hashlib.sha256(SECRET.encode()).hexdigest()):
        assert (form if isinstance(form, bytes) else form.encode()) not in kept
