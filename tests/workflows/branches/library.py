"""Compiles a workflow from its body, and runs it on the state machine and on real asyncio with a virtual clock."""

import inspect
import textwrap
from datetime import timedelta

from konik.testing import Cluster, rehearse
from tests.virtual_loop import VirtualLoop
from tests.workflows.python import locally, module_of, outcome_of
from tests.workflows.values import assert_refused

HEAD = """\
import asyncio
from dataclasses import dataclass
from datetime import timedelta
from functools import partial
from typing import Annotated, Any
from uuid import UUID
from konik.sdk import *

Secret = Annotated[str, Var(masked=True)]
paid, queued, hidden = Event("paid", str), Event("queued", str, queue=2), Event("hidden", Secret)
asked = Request("asked", str)

@dataclass
class Box:
    items: list[Any]

    async def fill(self, item: Any) -> None:
        await asyncio.sleep(item)
        self.items.append(item)

@task
def double(n: int) -> int:
    return 2 * n

@task
async def fetch(text: str) -> str:
    return text.upper()

def put(table, value):
    table['a'] = value

async def after(seconds, value=None):
    await asyncio.sleep(seconds)
    if isinstance(value, Exception):
        raise value
    return value

@workflow
def named(n: int = 0) -> str:
    return run_id().partition("_")[2]

@workflow
async def shout(text: str) -> str:
    return await fetch(text) + "!"
"""


def source_of(body, parameters="", options=""):
    """The workflow is async if its body needs that."""
    body = textwrap.dedent(body).strip()
    keyword = "async def" if "await " in body or "async " in body else "def"
    return f"{HEAD}\n@workflow{options}\n{keyword} flow({parameters}) -> Any:\n{textwrap.indent(body, '    ')}\n"


def flow_of(body, parameters=""):
    return module_of(source_of(body, parameters)).flow


def same_as_python(body):
    """Returns the outcome, which the cluster and a plain call must agree on."""
    flow = flow_of(body)
    cluster = Cluster(flow, retries=False)
    run = cluster.start(flow)
    cluster.skip(timedelta(days=1))
    with rehearse(retries=False):
        expected = _on_asyncio(flow) if inspect.iscoroutinefunction(flow.function) else locally(flow)
    assert outcome_of(run) == expected
    return expected


def _on_asyncio(flow):
    loop = VirtualLoop()
    try:
        return loop.run_until_complete(flow())
    except Exception as error:
        return f"{type(error).__name__}: {error}"
    finally:
        loop.close()


def require_refusal(body, marked, message):
    assert_refused(flow_of(body, "card: Secret"), marked, message)
