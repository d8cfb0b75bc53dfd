"""Two releases of one program. The second changes a task, a dataclass and a child workflow."""

import importlib.util
import sys
from pathlib import Path
from types import ModuleType

OLD = """\
from dataclasses import dataclass

from konik.sdk import Event, task, workflow

paid = Event("NAME-paid", str)
DISCOUNT = 30


@dataclass
class Order:
    id: str
    cents: int


@task(name="NAME-charge")
def charge(order: Order, amount: int) -> str:
    return f"{order.id} {amount}"


@workflow(name="NAME-price")
def price(cents: int, discount: int = 0) -> int:
    return cents - discount


@workflow(name="NAME-buy")
def buy(order: Order, wait: bool = False) -> str:
    if wait:
        paid.wait(order.id)
    amount = price(order.cents, discount=DISCOUNT)
    return charge(order, amount)
"""


def edited(text: str, *pairs: tuple[str, str]) -> str:
    for old, new in pairs:
        assert old in text, old
        text = text.replace(old, new)
    return text


NEW = edited(
    OLD,
    ("    cents: int\n", '    cents: int\n    coupon: str = "none"\n'),
    ("amount: int)", 'amount: float, currency: str = "USD")'),
    ('{amount}"', '{amount:g} {currency} {order.coupon}"'),
    ("discount", "rebate"),
    ("DISCOUNT = 30", "DISCOUNT = 10"),
    ("charge(order, amount)", 'charge(order, amount + 0.5, "EUR")'),
)


def release(text: str, folder: Path, name: str = "shop") -> ModuleType:
    """Imports the text from a new file. Its workflows, task and event have names that start with `name`."""
    (folder / "pyproject.toml").write_text("project.name = 'shop'")  # The files are releases of one project.
    path = folder / f"{name.replace('-', '_')}_{len(list(folder.glob('*.py')))}.py"
    path.write_text(text.replace("NAME", name))
    spec = importlib.util.spec_from_file_location(path.stem, path)
    assert spec is not None and spec.loader is not None
    module = sys.modules[path.stem] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
