"""One compilation reports every refusal, and nothing that only follows from another."""

import pickle
import textwrap
import traceback

import pytest

from konik.sdk import WorkflowSyntaxError, workflow
from konik.sdk.compiler.translation import translator
from konik.testing import Cluster
from tests.workflows.python import module_of

HEAD = """
import asyncio, os, re, socket, time
from dataclasses import dataclass
from datetime import datetime
from typing import Annotated
from konik.sdk import Event, Var, interrupt, parallel, task, timeout, workflow

moved, paid = Event("moved", str), Event("paid", str)

@dataclass
class Order:
    name: str

@task
async def load(name: str, at: object = None) -> Order: ...

@workflow
async def flow(name: str, pin: Annotated[str, Var(masked=True)]) -> None:
"""

# Each `!` in a comment stands for one refusal of that line.
PROGRAMS = {
    "one statement": """
        vars(os.getenv("A"))  # !!
        order = await load(os.getenv("B"), datetime.now())  # !!
        order.nmae  # !
    """,
    "uses of a refused value": """
        link = socket.socket()  # !
        vars(link)  # !
        link.sendall(time.process_time())  # !
        with link as opened:
            await opened.drain(load(name))
            input()  # !
        await link
        links = []
        links.append(link)
        for each in links:
            each.close()
        await asyncio.gather(*links)
        await load.options(backoff=link)(name)
        await load(**link)
    """,
    "blocks": """
        with timeout(None), open(name) as file:  # !
            vars(file.read())  # !
        async for each in name:  # !
            if found := re.match("a", name):  # !
                found.group(1)
                break
        try:  # !
            time.tzset()  # !
        except* OSError as group:
            group.exceptions
            raise
    """,
    "names": """
        import absent as codec  # !
        global COUNT  # !
        class Local: ...  # !
        COUNT += len(codec.dumps(Local()))
    """,
    "helpers": """
        link = connect()
        link.listen()
        connect().listen()
        for _ in range(2):
            await send(link)
        await send(link)
        close(link)
    def connect():
        vars("connecting")  # !
        return socket.socket()  # !
    async def send(link):
        link.sendall(await load("a"))
        time.tzset()  # !
    def close(link):
        link.close()
        input()  # !
    """,
    "handlers": """
        @interrupt(moved)  # !
        async def move(to, when):
            vars(await load(to.town))  # !
        @interrupt(paid)
        def pay(amount):
            input()  # !
        time.tzset()  # !
    """,
    "checks of the whole workflow": """
        paid.send(pin, "a")  # !
        name.expandtabs()  # !
        name.isidentifier()  # !
        last = None
        for each in parallel([name]):
            last = await load(each)  # !
        vars(name)  # !
    """,
    "methods that never run": """
        vars(Noisy(1).n)  # !
        input()  # !
    @dataclass
    class Noisy:
        n: int
        def __str__(self):
            return os.getenv("A")
    """,
    "parameters": """
        pass
    @workflow
    def flow(first, second, *rest):  # !!!
        vars(first.anything())  # !
    """,
}


def refusal_of(body):
    source = HEAD + "\n".join(line.removeprefix("    ") for line in body.splitlines())
    with pytest.raises(WorkflowSyntaxError) as refusal:
        module_of(source).flow.compile()
    return refusal.value, source.splitlines()


@pytest.mark.parametrize("name", PROGRAMS)
def test_exactly_the_independent_refusals_are_reported(name):
    error, lines = refusal_of(PROGRAMS[name])
    expected = [number for number, line in enumerate(lines, 1) for _ in range(line.count("!"))]
    assert sorted(each.lineno for each in (error, *error.others)) == expected, str(error)


def test_the_attributes_describe_the_first_refusal_and_the_texts_show_all():
    error, _ = refusal_of("        vars(name)\n        time.tzset()")
    assert error.text.strip() == "vars(name)" and "tzset" not in error.msg
    for text in (str(error), str(pickle.loads(pickle.dumps(error))), "".join(traceback.format_exception_only(error))):
        assert text.count("vars() is not") == text.count("time.tzset() is not") == 1


def test_too_many_steps_are_reported_once(monkeypatch):
    monkeypatch.setattr(translator, "STEPS_MAX", 2)
    assert not refusal_of("        await load(name)\n" * 5)[0].others


def test_workflows_that_are_registered_together_are_reported_together():
    second = "def shared():\n    input()\n@workflow\ndef other() -> None:\n    shared()\n    vars()"
    module = module_of(HEAD + textwrap.indent("shared()\n", "    ") + second)
    with pytest.raises(WorkflowSyntaxError) as refusal:
        Cluster(module.flow, module.other)
    assert [each.text.strip() for each in (refusal.value, *refusal.value.others)] == ["input()", "vars()"]


def test_the_refusals_of_descendants_are_listed_too():
    @workflow
    def last() -> None:
        input()
        id(top())

    @workflow
    def middle() -> None:
        last()

    @workflow
    def top() -> None:
        vars(middle())

    with pytest.raises(WorkflowSyntaxError) as refusal:
        top.compile()
    assert [line.partition("(")[0] for line in str(refusal.value).splitlines()] == ["vars", "input", "id"]
