"""The deploy refuses the lines that would show a secret and the masks without effect, and accepts all others."""

import sys
import textwrap
from types import ModuleType

import pytest

from konik.sdk import Masked, ValueConversionError, WorkflowSyntaxError
from konik.sdk.language import streams
from konik.testing import Cluster
from tests.workflows.python import module_of
from tests.workflows.secrets import library

PROGRAM = """
import asyncio, uuid
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import Annotated, Any, NamedTuple, TypedDict
from pydantic import BaseModel, SecretStr
from konik.sdk import *

@dataclass
class Claim:
    name: str
    iban: Masked[str]
    lines: list[int] = field(default_factory=list)
    extra: Any = None

    @property
    def total(self) -> int:
        return sum(self.lines)

    @property
    def country(self) -> str:
        return self.iban[:2]

    def label(self) -> str:
        return self.name.title()

    def last_digits(self) -> str:
        return reveal(self.iban[-4:])

    def add(self, cents: int) -> None:
        self.lines.append(cents)

    def misfile(self) -> None:
        self.name = self.iban

class Pair(NamedTuple):
    user: str
    password: Masked[str]

class Row(TypedDict):
    name: str
    pin: Masked[str]

class Settings(BaseModel):
    host: str
    key: SecretStr

    @property
    def url(self) -> str:
        return f"{{self.key.get_secret_value()}}@{{self.host}}"

class Keys:
    BANK: Masked[str] = "sesame"

@dataclass
class Review:
    is_approved: bool
    pin: Masked[str] = ""

class BadCard(Failure):
    content: Masked[str]

class TooHeavy(Failure):
    content: int

PHRASE, SECRET, SETTINGS = "sesame", SecretStr("sesame"), Settings(host="bank", key="sesame")
KEY: Masked[str] = "open " + PHRASE
KEYS: "dict[str, Masked[str]]" = dict(bank="sesame")
plain, hidden = Event("plain", str), Event("hidden", Masked[str])
asked, lock = Request("asked", str, reply=str), Limit("lock", concurrent=5)

@task
def tell(text: str) -> str:
    return "told"

@task
def charge(card: Masked[str]) -> str:
    return "receipt"

@task
async def pay(card: Masked[str]) -> str:
    return "paid"

@task
def unlock(key: SecretStr) -> None: ...

@task
def configure(settings: Settings) -> None: ...

@task
def load(number: int) -> Claim:
    return Claim("ada", "DE00", [number])

@task
async def fetch(number: int) -> Claim:
    return Claim("ada", "DE00", [number])

@task
def log_in() -> tuple[str, Masked[str]]:
    return "ada", "token"

@task
def logins() -> list[tuple[str, Masked[str]]]:
    return [("ada", "token")]

@task
def log_in_secretly() -> Masked[tuple[str, str]]:
    return "ada", "token"

@workflow
def guarded(card: Masked[str]) -> None: ...

def describe(claim: Claim) -> str:
    return f"the claim of {{claim.name}}"

def last_four(card: str) -> str:
    return reveal(card[-4:])

def sign(text: Masked[str]) -> str:
    return text + "!"

def phrase() -> str:
    return PHRASE

@workflow
async def flow(given: str, card: Masked[str], claim: Claim, claims: list[Claim], pair: Pair, row: Row) -> str:
{}
    return ""
"""


CARDS = "cards: list[Masked[str]] = [card]\n"


def program(body):
    return module_of(PROGRAM.format(textwrap.indent(body, "    ")))


def refusal_of(body):
    with pytest.raises(WorkflowSyntaxError) as raised:
        program(body).flow.compile()
    assert "sesame" not in raised.value.msg
    return raised.value


@pytest.mark.parametrize(
    ("body", "result"),
    [
        ("return f'ends in {reveal(card[-4:])}'", "ends in 1881"),
        ("return last_four(card) + claim.last_digits()", "1881DE00"),
        ("return str([reveal(each.iban) for each in claims])", "['DE00']"),
        ("return charge(card)", "receipt"),
        ("if card.startswith('4'): return 'visa'", "visa"),
        ("return f'{claim.name} {claim.total} {claim.label()} {describe(claim)}'", "ada 3 Ada the claim of ada"),
        ("user, token = log_in(); charge(token); return user", "ada"),
        ("both = log_in(); user, token = both; return user + both[0] + log_in()[0]", "adaadaada"),
        ("(one, two), three = (given, card), given; both = (card, three); return one + both[1]", "publicpublic"),
        ("found = logins()\nfor user, token in found: return user", "ada"),
        ("return pair.user + row['name']", "adaada"),
        (f"{CARDS}for name, it in zip([given], cards): charge(it); return name", "public"),
        (f"{CARDS}for at, (name, it) in enumerate(zip([given], cards), 1): return f'{{at}} {{name}}'", "1 public"),
        (f"{CARDS}return str([name for name, _ in zip([given], cards, strict=True)])", "['public']"),
        (f"{CARDS}pairs = list(zip([given], cards)); return pairs[0][0]", "public"),
        (f"{CARDS}for name in dict(zip([given], cards)): return name", "public"),
        ("for name, it in [(given, card), ('b', card)]: charge(it); return name", "public"),
        ("it = {'name': given, 'card': card}; charge(it['card']); return it['name'] + it.get('x', '')", "public"),
        ("it = {'name': given}; it['card'] = card; return it['name']", "public"),
        ("rows = []; rows.append({'name': given, 'card': card}); return [it['name'] for it in rows][0]", "public"),
        ("rows = []; rows.append((given, card))\nfor name, it in rows: charge(it); return name", "public"),
        ("it = dict(to={'name': given, 'card': card}); return it['to']['name']", "public"),
        ("rows = [{'name': it.name, 'iban': it.iban} for it in claims]; return [it['name'] for it in rows][0]", "ada"),
        ("by = {it.name: it.iban for it in claims}\nfor name, iban in by.items(): return name", "ada"),
        ("by = {it.name: it for it in claims}; return str([list(by), sorted(by.keys())])", "[['ada'], ['ada']]"),
        ("by: dict[str, Claim] = {given: claim}; same = by; return ' '.join(sorted(same))", "public"),
        ("by = {it.name: it.iban for it in claims}\nfor name in by: return name", "ada"),
        ("found = load(1); found.add(2); return f'{found.name} {found.total}'", "ada 3"),
        ("claim.iban = card; return replace(claim, iban=card).name", "ada"),
        ("return str([len(claims), sorted(claims, key=lambda it: it.total)[0].name])", "[1, 'ada']"),
        ("for at, each in enumerate(claims): return f'{at} {each.name}'", "0 ada"),
        ("found = []\nfor n in range(2): found.append(load(n))\nreturn found[1].name", "ada"),
        ("return [load(n) for n in parallel([1, 2])][0].name", "ada"),
        ("one, two = await asyncio.gather(fetch(1), fetch(2)); return two.name", "ada"),
        ("one = asyncio.create_task(fetch(1)); return (await one).name", "ada"),
        ("one = asyncio.create_task(pay(card)); return await one", "paid"),
        ("calls = [pay(each.iban) for each in claims]; return (await asyncio.gather(*calls))[0]", "paid"),
        ("return (await asyncio.gather(*(pay(each.iban) for each in claims)))[0]", "paid"),
        ("async with asyncio.TaskGroup() as group: one = group.create_task(pay(card))\nreturn one.result()", "paid"),
        ("return [charge(each.iban) for each in parallel(claims)][0]", "receipt"),
        ("undo(charge, card); return tell(given)", "told"),
        ("return first(lambda: load(1), lambda: load(2)).name", "ada"),
        ("match claim:\n    case Claim(name=name): return name", "ada"),
        ("try: tell(given)\nexcept TooHeavy as error: return str(error.content)", ""),
        ("try: int(card + 'x')\nexcept ValueError as error: return type(error).__name__", "ValueError"),
        ("token: Masked[str] = 'none'; token = card; charge(token); charge(''); charge(uuid.uuid4().hex)", ""),
        ("charge(reveal(given)); charge(reveal(KEY)); return SETTINGS.host", "bank"),
    ],
)
def test_what_is_not_secret_can_be_shown(body, result):
    shop = program(body)
    claim = shop.Claim("ada", "DE00", [1, 2])
    run = Cluster(shop.flow).start(
        shop.flow, "public", "42421881", claim, [claim], shop.Pair("ada", "x"), {"name": "ada", "pin": "1"}
    )
    assert run.result == result


@pytest.mark.parametrize(
    "body",
    [
        "answer = ask.answer(Review, group='a', show=claim, title=claim.name); return answer.user",
        "return str(ask.answer(Review, group='a', show=claims, initial=Review(True, card)).value.is_approved)",
        "return str([vote.value.is_approved for vote in ask.several(Review, group='a', count=2, show=claim)])",
        "ask(Review, group='a', show=(given, card)); ask(Review, group='a', show=[card])",
        "stage(claim.name); sleep(timedelta(days=claim.total))",
    ],
)
def test_a_form_can_have_a_record_with_masked_fields(body):
    assert program(body).flow.compile().name == "flow"


@pytest.mark.parametrize(
    ("body", "place"),
    [
        ("return claim.country", "result"),
        ("return str(claims)", "result"),
        ("return pair[1]", "result"),
        ("for user, token in logins(): return token", "result"),
        ("found = logins(); found.append((card, card))\nfor user, token in found: return user", "result"),
        ("for item in log_in(): return item", "result"),
        ("user, token = log_in(); return token", "result"),
        ("both = log_in(); both = (card, card); return both[0]", "result"),
        ("user, token = log_in_secretly(); return user", "result"),
        ("both: Masked[tuple[str, str]] = (card[0], card[1]); return both[0]", "result"),
        ("by = {it.iban: it for it in claims}; return str(list(by))", "result"),
        ("by = {given: claim}; same = by; same[card] = claim; return str(sorted(by))", "result"),
        ("by = {given: claim}; by = {card: claim}\nfor key in by.keys(): return key", "result"),
        ("by = {given: claim, **{card: claim}}; return list(by)[1]", "result"),
        ("by = {given: card}; return str(list(by.values()))", "result"),
        ("by = {given: card}; return by[given]", "result"),
        ("by = {0: card}; return by[0] + by[-1]", "result"),
        ("by = {it.name: it for it in claims if it.iban > given}; return str(list(by))", "result"),
        ("by = {it.name: it for it in claims}; return str(sorted(by, key=lambda name: by[name].iban))", "result"),
        ("by: Masked[dict[str, int]] = {card: 1}; return str(list(by))", "result"),
        ("return str(list(row.values()))", "result"),
        ("return row['pin']", "result"),
        ("row['name'] = card; return row['name']", "result"),
        ("user, password = pair; return password", "result"),
        ("claim.misfile(); return claim.name", "result"),
        ("claim.extra = claims; return claim.extra[0].iban", "result"),
        ("other = Claim('', '', extra=claim); return str(other.extra)", "result"),
        ("other = Claim('', '', extra=[]); other.extra.append(claim); return str(other.extra)", "result"),
        ("return ask.answer(Review, group='a').value.pin", "result"),
        ("return str(len(card))", "result"),
        ("try: tell(given)\nexcept Failure as error: return str(error)", "because a caught exception"),
        ("sleep(timedelta(days=int(card)))", "time"),
        ("with timeout(int(card)): tell(given)", "time"),
        ("ask(Review, group='a', escalate=[reassign(timedelta(int(card)), group='b')])", "escalation"),
        ("tell.options(retries=int(card))(given)", "retries"),
        ("with lock(given, cost=int(card)): tell(given)", "cost"),
    ],
)
def test_a_secret_cannot_be_shown(body, place):
    assert place in refusal_of(body).msg.partition("readers would see masked data in")[2]


@pytest.mark.parametrize(
    ("body", "source"),
    [
        ("charge(given)", "the input 'given'"),
        ("guarded(given.strip())", "the input 'given'"),
        ("for part in given.split(): charge(f'{part}')", "the input 'given'"),
        ("token: Masked[str] = given", "the input 'given'"),
        ("sign(given)", "the input 'given'"),
        ("made = Claim('ada', given)", "the input 'given'"),
        ("claim.iban = given", "the input 'given'"),
        ("hidden.send('key', given)", "the input 'given'"),
        ("charge(claim.name)", "the input 'claim'"),
        ("charge(tell(given))", "the step or the event"),
        ("token: Masked[str] = plain.wait('key')", "the step or the event"),
        ("charge(PHRASE)", "the compiled code"),
        ("charge(phrase())", "the compiled code"),
        ("charge(f'{PHRASE}:{given}')", "the compiled code"),
        ("token: Masked[str] = PHRASE; token = card", "the compiled code"),
        ("hidden.send('key', PHRASE)", "the compiled code"),
        ("unlock(SECRET)", "the compiled code"),
        ("configure(Settings(host=given, key=PHRASE))", "the compiled code"),
        ("configure(SETTINGS)", "the compiled code"),
    ],
)
def test_a_mask_on_a_value_that_readers_see_anyway_is_refused(body, source):
    assert f"is masked, but every reader sees its value in {source}" in refusal_of(body).msg


@pytest.mark.parametrize(
    "read", ["KEY", "KEYS['bank']", "Keys.BANK", "SECRET.get_secret_value()", "SETTINGS.url", "str(SETTINGS.key)"]
)
def test_a_masked_constant_is_not_compiled_into_the_workflow(read):
    assert "would be stored with the workflow" in refusal_of(f"tell({read})").msg


@pytest.mark.parametrize("read", ["vault.TOKEN", "TOKEN"])
def test_an_imported_constant_keeps_its_mask(read, monkeypatch):
    vault = ModuleType("vault")
    vars(vault).update(TOKEN="sesame", __annotations__={"TOKEN": Masked[str]})
    monkeypatch.setitem(sys.modules, "vault", vault)
    shop = program(f"tell({read})")
    vars(shop).update(vault=vault, TOKEN=vault.TOKEN)
    with pytest.raises(WorkflowSyntaxError, match="TOKEN is masked"):
        shop.flow.compile()


@pytest.mark.parametrize(
    "signature",
    [
        "(text: Masked[str])",
        "(text: SecretStr)",
        "(text: Annotated[str, Sealed()])",
        "(text: str) -> Masked[str]",
        "(text: str) -> Annotated[str, Stored()]",
    ],
)
def test_a_marker_on_a_handler_is_refused_unless_its_event_has_it(signature):
    assert "has no effect" in refusal_of(f"@interrupt(asked)\ndef on_asked{signature}: return ''").msg


@pytest.mark.parametrize(
    "body",
    [
        f"{CARDS}for name, it in zip([given], cards): return it",
        f"{CARDS}for name, it in zip(*[cards, [given]]): return name",
        f"{CARDS}for name, it in zip(*zip([given], cards)): return name",
        f"{CARDS}for both in zip([given], cards): return str(both)",
        f"{CARDS}for at, it in enumerate(cards): return it",
        f"{CARDS}for _, name in sorted(zip(cards, [given])): return name",
        f"{CARDS}return str([name for name, it in zip([given], cards) if it < '5'])",
        f"{CARDS}return dict(zip([given], cards))['public']",
        "for at, _ in enumerate(card): stage(str(at))",
        "for at, _ in enumerate([given], int(card)): stage(str(at))",
        "digits = list(card); return str([1 for _ in digits])",
        "return str([at for at, _ in zip(range(99), card)])",
        "both = [given, card]; both.reverse(); return both[0]",
        "both = [(given, card), (card, given)]; return both[1][0]",
        "both = [*[(card, given)]]; return both[0][0]",
        "both = [[given, card]]; return both[0][0]",
        "it = {'name': given, 'card': card}; return it['card']",
        "it = {'name': given, 'card': card}; return it[given]",
        "it = {'name': given, 'card': card}; return it.get('x', card)",
        "it = {'name': given, 'card': card}; return str(it)",
        "it = {'name': given, given: card}; return it['name']",
        "it = {'name': given, **{'name': card}}; return it['name']",
        "it = dict(name=given, **{'card': card}); return it['card']",
        "it = {**{'one': claim}}; return str(it['one'])",
        "it = {'name': given}; it['card'] = card; return it['card']",
        "it = {'name': given}; it['card'] = card; return str(list(it.values()))",
        "it = {'name': (given,)}; it['name'] += (given, card); return it['name'][2]",
        "it = {'name': given}; same = it; it['name'] = card; return same['name']",
        "rows = []; rows.append((given, card)); return rows[0][1]",
        "rows = []; both = (given, card); rows.append(both); rows.extend(both); return rows[2][0]",
        "rows = []; it = {}; rows.append(it); it['name'] = card; return rows[0]['name']",
        "rows = []; it = {'name': given}; rows.append(it); rows[0]['name'] = card; return it['name']",
        "rows = [(given, card)]; rows.append((card, given))\nfor name, _ in rows: stage(name)",
        "it = {1: given, True: card}; return it[1]",
        "it = {-1: card, -2: given}; return it[-1]",
        "it = {'name': given, 'card': card}; it['name'] = it['card']; return it['name']",
        "it = {'name': given, 'card': card}; same = it; same.update(name=card); return it['name']",
        "it = {'name': given, 'card': card}; it |= {'name': card}; return it['name']",
        "it = {'all': [], 'card': card}; it['all'].append(card); return it['all'][0]",
        "it = {'name': given, 'card': card}\nfor key, value in it.items(): return value",
        "for key, value in {card: given}.items(): return key",
        "it: Masked[dict[str, str]] = {'name': card}; return it['name']",
        "for name, _ in [log_in_secretly()]: return name",
    ],
)
def test_a_secret_beside_a_plain_value_is_still_refused(body):
    assert "readers would see masked data" in refusal_of(body).msg


def test_a_mask_without_its_type_is_refused():
    assert "Write Masked[str]" in refusal_of("token: Annotated[str, Masked] = card").msg


def test_one_deploy_names_every_line():
    first = refusal_of("charge(given)\nstage(card)\nreturn card")
    assert [each.lineno - first.lineno for each in first.others] == [1, 2]


def test_a_failure_inside_reveal_stays_masked():
    shop = program("stage(reveal(str(int(card))))")
    claim = shop.Claim("ada", "")
    run = Cluster(shop.flow).start(shop.flow, "", "sesame", claim, [], shop.Pair("", ""), {"name": "", "pin": ""})
    assert "ValueError" in str(run.read()) and "sesame" not in str(run.read())


def test_the_masked_parts_of_a_piece_never_leave_the_worker(monkeypatch):
    written = []
    monkeypatch.setattr("konik.sdk.language.streams.current_sink", lambda: lambda _, text: written.append(text))
    library.progress.write(library.Login("ada", "sesame"))
    assert written == ['{"user":"ada","password":"*****"}']
    with pytest.raises(ValueConversionError, match="the stream progress is masked"):
        streams.decode(library.progress, written[0])
