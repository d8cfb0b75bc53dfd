"""The difference between two versions shows a changed constant with both values and its line, unless it is masked."""

import json
import re

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.sdk.cli.differences import workflow_difference
from tests.workflows.editable_sources import PROGRAM
from tests.workflows.shop import release

pytestmark = pytest.mark.slow


@pytest.fixture
def versions(tmp_path):
    def compiled(constant, use, parameters=""):
        text = PROGRAM.format(constant=constant, use=use, parameters=parameters)
        return [release(each, tmp_path, "bill").bill.compile() for each in (text, "\n" + text.replace("71", "83"))]

    return compiled


@pytest.mark.parametrize(
    ("constant", "use", "shown"),
    [
        ("PRICE = 71", "charge(PRICE)", "PRICE = 71"),
        ("PRICE, OTHER = 71, 5", "charge(PRICE * 3 + OTHER)", "PRICE = 71"),
        ("PRICE = Decimal('0.71')", "charge(int(PRICE * 100))", "PRICE = Decimal('0.71')"),
        ("class Rates:\n    PEN = 71", "charge(Rates.PEN)", "Rates.PEN = 71"),
        ("RATES = {'pen': 71, 'key': 'secret'}", "charge(RATES['pen'])", "RATES['pen'] = 71"),
        ("RATES, ITEM = {'pen': 71}, 'pen'", "charge(RATES[ITEM])", "RATES[ITEM] = 71"),
        ("RATES = {'pen': 71}", "charge(RATES.get(key, 0))", "RATES = {'pen': 71}"),
        ("RATES = {str(n): n for n in range(60)} | {'a': 71}", "charge(RATES[key])", "RATES['a'] = 71"),
        ("RATES = {71, 1}", "charge(max(RATES))", "RATES = {1, 71}"),
        ("PRO = Tariff(71)", "charge(PRO.cents)", "PRO.cents = 71"),
        ("PRO = Tariff(71, 'secret')", "charge([reveal(PRO)][len(key)].cents)", "PRO.cents = 71"),
        ("ALL = {7: Tariff(71, 'secret')}", "charge(ALL[len(key)].cents)", "ALL[7].cents = 71"),
        (
            "ALL = {7: Tariff(71, 'secret')}",
            "charge(len(str(reveal(ALL))))",
            "ALL = {7: Tariff(cents=71, token=*****)}",
        ),
        ("class Row(NamedTuple):\n    n: int\nROW = Row(71)", "charge(ROW.n)", "ROW.n = 71"),
        (
            "Size = enum.Enum('Size', ['S71', 'S0'])\nSIZE = Size.S71",
            "charge([SIZE][len(key)].value)",
            "SIZE = Size.S71",
        ),
        ("TERM = timedelta(days=71)", "sleep(TERM)", "TERM = datetime.timedelta(days=71)"),
        ("DAYS = 71", "sleep(timedelta(days=DAYS))", "DAYS = 71"),
        ("QUEUE = 'q71'", "charge.options(queue=QUEUE)(1)", "QUEUE = 'q71'"),
    ],
)
def test_a_changed_constant_is_shown_with_the_line_that_reads_it(versions, constant, use, shown):
    old, new = versions(constant, use)
    before, after = (f"{each.sources[0].file}:{each.sources[0].first_line + 2}" for each in (old, new))
    assert workflow_difference(old, new)[-2:] == [f"-{shown}  # {before}", f"+{shown.replace('71', '83')}  # {after}"]
    assert "OTHER" not in str(workflow_difference(old, new))


@pytest.mark.parametrize(
    "parts",
    [
        ("", "charge(71)"),
        ("PRICE = 71", "charge(cents)", ", cents: int = PRICE"),
        ("PRICE = 71\ndef price(n: int = PRICE) -> int:\n    return n", "charge(price())"),
        ("@dataclass\nclass Fee:\n    n: int = 71", "charge(Fee().n)"),
        ("class Fee(enum.Enum):\n    LOW = 71", "charge(Fee.LOW.value)"),
        ("@task(retries=71)\ndef work() -> None: ...", "work()"),
        ("@task(queue='q71')\ndef work() -> None: ...", "work()"),
        ("@task(limit=Limit('api', concurrent=71))\ndef work() -> None: ...", "work()"),
    ],
)
def test_literals_defaults_and_options_are_shown_with_both_values(versions, parts):
    shown = "\n".join(line.partition("  # ")[0] for line in workflow_difference(*versions(*parts)))
    assert re.search(r"^-.*71.*\n\+.*83", shown, re.MULTILINE), shown


@pytest.mark.parametrize(
    "parts",
    [
        ("TOKEN = 'hunter71'", "log_in(TOKEN)"),
        ("TOKEN = 'hunter71'", "log_in(f'Bearer {TOKEN}')"),
        ("TOKEN = 'hunter71'", "token = TOKEN + key; charge(1); log_in(token)"),
        ("TOKEN = 'hunter71'", "book(Tariff(1, TOKEN))"),
        ("TOKEN = 'hunter71'", "token: Secret = TOKEN; log_in(token)"),
        ("TOKEN = 'hunter71'", "log_in(token)", ", token: Secret = TOKEN"),
        ("TOKEN = 'hunter71'", "session(TOKEN)"),
        ("PIN = 71", "pin: Annotated[int, Var(masked=True)] = PIN; charge(1)"),
        ("PRO = Tariff(1, 'hunter71')", "book(PRO)"),
        ("PRO = Tariff(1, 'hunter71')", "log_in(PRO.token)"),
    ],
)
def test_a_constant_for_a_masked_place_is_refused(versions, parts):
    with pytest.raises(WorkflowSyntaxError, match="is masked, but .* Read a secret inside a @task") as refusal:
        versions(*parts)
    assert "hunter" not in str(refusal.value)


def test_a_revealed_constant_for_a_masked_place_is_not_shown_but_its_change_is(versions):
    old, new = versions("TOKEN = 'hunter71'", "log_in(reveal(TOKEN))")
    shown = "\n".join(workflow_difference(old, new))
    assert "has changed" in shown and "hunter" not in shown + str(new.sources)


def test_another_language_version_is_no_changed_value(versions):
    old, new = versions("", "charge(1)")
    module = json.loads(old.module)
    module["functions"]["%language"]["body"][0][1] -= 1
    old.module = json.dumps(module)
    assert workflow_difference(old, new) == []


def test_the_listing_of_an_earlier_release_is_compared_without_its_secrets(versions):
    use = "charge(PRICE + FEE); is_right = token == TOKEN"
    old, new = versions("TOKEN, PRICE, FEE = 'hunter71', 71, 5", use, ", token: Secret = ''")
    old.sources[-1].text = "FEE = 5\nPRICE = 71\nTOKEN = 'hunter71'"
    shown = [line.partition("  # ")[0] for line in workflow_difference(old, new)]
    assert shown == ["-PRICE = 71", "+PRICE = 83", "+TOKEN = *****"]
