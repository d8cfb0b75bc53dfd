"""A declared task's result may have another spelling of a field that the workflow neither reads nor passes on."""

import json
import textwrap

import pytest

from konik.api.pb.enums_pb2 import TASK_FAILED
from konik.api.pb.task_run_pb2 import LHTaskException
from konik.api.programs.notes import UNREAD, Notes
from konik.sdk import RunFailed
from konik.sdk.registration.workflows import fingerprints
from konik.statemachine.version import KNOWN
from tests.samples import sample
from tests.workflows.python import module_of
from tests.workflows.schemas.test_declared_results import Shop

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

SOURCE = """
import asyncio, copy, dataclasses, json, logging, operator
from dataclasses import dataclass
from typing import Any, Generic, Literal, NamedTuple, NotRequired, Protocol, TypedDict, TypeVar
from pydantic import BaseModel
from konik.sdk import Failure, WorkflowEvent, ask, parallel, task, undo, workflow

@dataclass
class Address:
    city: str
    id: str | None = None
    zip_code: str | None = None

    @property
    def label(self):
        return self.zip_code or ""

@dataclass
class Order:
    id: str
    zip_code: str = ""

@dataclass
class Town:
    city: str

@dataclass
class Missing:
    reason: str

@dataclass
class Customer:
    home: Address

@dataclass
class Flat(Address):
    floor: int = 0

T = TypeVar("T")

@dataclass
class Box(Generic[T]):
    home: T
    zip_code: str = ""

class Model(BaseModel):
    city: str
    zip_code: str | None

class Place(TypedDict):
    city: str
    zip_code: NotRequired[str]

class Row(NamedTuple):
    city: str
    zip_code: str = ""

class HasZip(Protocol):
    zip_code: str | None

class Moved(Failure):
    content: Address

class Lost(Failure):
    content: Address

    def __init__(self, address):
        super().__init__(address)

located = WorkflowEvent('found', Address)

def read(address):
    return address.zip_code or ''

@task
def ship(to: Address) -> None: ...

@task
def store(value: Any) -> None: ...

@task
def file(order: Order) -> None: ...

@task(strict={strict})
def charge(order: int) -> {result}: ...

@workflow
{kind} flow(order: int) -> {returns}:
{body}
"""
CAMEL = '{"city":"Oslo","zipCode":"0150"}'
NESTED = f'{{"home":{CAMEL}}}'
ERROR = "the key zip_code, not zipCode"


def flow_of(body, result="Address", returns="str", strict=False):
    kind, lines = "async def" if "await" in body else "def", textwrap.indent(body.replace("; ", "\n"), "    ")
    source = SOURCE.format(body=lines, result=result, returns=returns, strict=strict, kind=kind)
    return module_of(source.replace("def charge", f"{kind} charge")).flow


def outcome(flow, text=CAMEL, machine=KNOWN):
    run = (shop := Shop(machine)).start(flow)
    shop.work(text)
    return run.result(timeout=1)


@pytest.mark.parametrize(
    ("body", "result", "text"),
    sample(
        [
            ("return charge(order).city", "Address", '{"city":"Oslo","_id":"507f","zipCode":"0150"}'),
            ("return charge(order).city", "Address", '{"city":"Oslo","_id":{"$oid":"507f"}}'),
            ("return charge(order).city", "Model", CAMEL),
            ("return charge(order).home.city", "Customer", NESTED),
            ("return charge(order)['city']", "Place", CAMEL),
            ("return charge(order).home.city", "Box[Address]", NESTED),
            ("return ''.join(each.city for each in charge(order))", "list[Address]", f"[{CAMEL}]"),
            ("found = charge(order); return found.city if found else ''", "Address | None", CAMEL),
            ("a = charge(order); return a.city if isinstance(a, Address) else ''", "Address | Missing", CAMEL),
            ("a = charge(order); logging.info('in %s', a.city); return f'{a.city}'", "Address", CAMEL),
            ("a = charge(order); return a.city + Order('', '').zip_code", "Address", CAMEL),
            ("a = charge(order); undo(file, Order(a.city)); return a.city", "Address", CAMEL),
            ("found = [charge(each) for each in [order]]; return found[0].city", "Address", CAMEL),
            ("found = [charge(each) for each in parallel([order])]; return found[0].city", "Address", CAMEL),
            ("(a,) = await asyncio.gather(charge(order)); return a.city", "Address", CAMEL),
            ("a = asyncio.create_task(charge(order)); return (await a).city", "Address", CAMEL),
            (
                "try:;     return charge(order).city; except Exception as e:;     return str(e)",
                "Address",
                CAMEL,
            ),
        ],
        every=4,
    ),
)
def test_an_unread_field_may_have_another_key(body, result, text):
    assert outcome(flow_of(body, result), text) == "Oslo"


USES = {
    "Address": """
        return a.zip_code or ''
        return a.label
        return getattr(a, 'zip_code') or ''
        return ''.join(map(operator.attrgetter('zip_code'), [a]))
        match a:;     case Address(_, _, None):;         return ''; return a.city
        b: HasZip = a; return b.zip_code or ''
        b: Any = a; return b.zip_code or ''
        return copy.copy(a).zip_code or ''
        return f'{a}'
        return '{0.zip_code}'.format(a)
        return '%s' % [a]
        logging.info('%s', a)
        logging.info('found', extra={'address': a})
        return 'same' if a == Address('Oslo') else ''
        return 'same' if a in [Address('Oslo')] else ''
        return dataclasses.asdict(a)['zip_code'] or ''
        return dataclasses.astuple(a)[2] or ''
        ship(a)
        ship(dataclasses.replace(a, city=''))
        undo(ship, a)
        store({'address': [a]})
        b = []; b.append(a); store(b)
        store(Customer(a))
        raise Moved(a)
        raise Lost(a)
        ask(Town, group='clerks', show=a)
        located.throw(a)
        return read(a)
        return ''.join(x.zip_code or '' for x in sorted([a], key=lambda x: x.city))
        raise ValueError(a)
    """,
    "Model": "return a.model_dump_json()",
    "Place": """
        return a.get('zip_code', '')
        return 'has' if 'zip_code' in a else ''
        return a.get('zip_' + str(order), '')
        return ''.join(a.values())
        match a:;     case {'zip_code': code}:;         return code
        return json.dumps(a)
        return Address(**a).label
        store(dict(a))
        ship(a)
    """,
}


@pytest.mark.parametrize(
    ("result", "use"), sample([(key, x.strip()) for key, text in USES.items() for x in text.strip().split("\n")], 8)
)
def test_a_field_that_is_read_or_passed_on_needs_its_key(result, use):
    with pytest.raises(RunFailed, match=ERROR):
        outcome(flow_of(f"a = charge(order); {use}; return ''", result))


@pytest.mark.parametrize(
    ("body", "options", "text"),
    sample(
        [
            ("return charge(order).city", {"strict": True}, CAMEL),
            ("return charge(order)", {"returns": "Address"}, CAMEL),
            ("return charge(order).home", {"result": "Customer", "returns": "Any"}, NESTED),
            ("return charge(order).home.label", {"result": "Box[Address]"}, NESTED),
            ("a = charge(order).home; return a.label if isinstance(a, Flat) else ''", {"result": "Customer"}, NESTED),
            ("return charge(order)[0][1]", {"result": "list[Row]"}, f"[{CAMEL}]"),
            ("return 'town' if isinstance(charge(order), Town) else ''", {"result": "Town | Address"}, CAMEL),
        ],
        every=5,
    ),
)
def test_so_does_a_field_that_is_strict_or_returned_or_decides_a_union(body, options, text):
    with pytest.raises(RunFailed, match=ERROR):
        outcome(flow_of(body, **options), text)


@pytest.mark.slow
def test_a_business_errors_content_follows_the_same_rule():
    def caught(field):
        body = f"try:;     return charge(order); except Moved as error:;     return error.content.{field}"
        run = (shop := Shop()).start(flow_of(body, "str"))
        shop.work(status=TASK_FAILED, exception=LHTaskException(name="moved", content={"json_obj": CAMEL}))
        return run.result(timeout=1)

    assert caught("city") == "Oslo"
    pytest.raises(RunFailed, caught, "label").match(ERROR)


@pytest.mark.usefixtures("any_version")
def test_version_6_keeps_its_error():
    with pytest.raises(RunFailed, match=ERROR):
        outcome(flow_of("return charge(order).city"), machine=6)


@pytest.mark.slow
def test_code_of_0_6_keeps_its_fingerprint_and_its_error_until_a_deploy(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr("konik.sdk.compiler.codegen.notes.unread_keys", lambda *_: {})
        (shop := Shop()).client.deploy(old := flow_of("return charge(order).city"))
    new = flow_of("return charge(order).city")
    assert fingerprints([old.compiled]) == fingerprints([new.compiled])
    shop.client.register(new)
    run = shop.client.start(new, 1)
    shop.work(CAMEL)
    pytest.raises(RunFailed, run.result).match(ERROR)
    shop.client.deploy(new)
    run.migrate()
    run.rescue()
    shop.work(CAMEL)
    assert run.result() == "Oslo"


@pytest.mark.parametrize(("result", "keys"), [("Address", ["floor", "zip_code"]), ("Town", [])])
def test_the_notes_list_only_keys_that_a_value_may_lack(result, keys):
    module = flow_of("return getattr(charge(order), 'id', '')", result).compiled.request.module
    assert list(Notes.of(json.loads(module)).on_value(UNREAD, "charge").parts) == keys
