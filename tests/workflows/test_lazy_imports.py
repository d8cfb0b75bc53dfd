"""A program with `lazy import` gives the same definitions as without."""

import importlib
import re
import sys

import pytest

from konik.sdk import WorkflowSyntaxError
from konik.sdk.cli import loader
from konik.sdk.cli.errors import UsageError
from konik.sdk.language.named_limits import named_limits
from konik.sdk.language.tasks import Task
from konik.sdk.registration.tasks import failures_near
from konik.testing import Cluster

SHOP = {
    "names": "PREFIX = 'shop'\nSTART = 7",
    "rates": "RATE = 3\nUNREAD = 4",
    "settings": "lazy from lazy_shop.rates import RATE, UNREAD\nDEBUG = False",
    "errors": """
        lazy from konik.sdk import Failure
        class OutOfStock(Failure):
            content: int
        """,
    "limits": "lazy from konik.sdk import Limit\ncrm = Limit('crm', concurrent=2)",
    "resources": "lazy from lazy_shop.limits import crm",
    "counters": "def count():\n    return len(__name__)",
    "states": "import enum\nclass State(enum.Enum):\n    NEW = 'new'",
    "model": """
        lazy from dataclasses import dataclass, field
        lazy from decimal import Decimal
        lazy from lazy_shop.counters import count
        lazy from lazy_shop.names import START
        lazy from lazy_shop.states import State
        @dataclass
        class Order:
            items: int
            state: State = field(default_factory=lambda: State.NEW)
            price: Decimal = field(default_factory=lambda: Decimal(START))
            number: int = field(default_factory=lambda: count() + id(START) * 0)
        """,
    "gifts": """
        lazy from dataclasses import dataclass
        lazy from konik.sdk import Masked
        lazy from lazy_shop.model import Order
        @dataclass
        class Gift(Order):
            note: Masked[str] = ""
        """,
    "tasks": """
        lazy import konik.sdk
        lazy import lazy_shop.resources
        lazy from lazy_shop.errors import OutOfStock
        lazy from lazy_shop.gifts import Gift
        lazy from lazy_shop.model import Order
        lazy from lazy_shop.names import PREFIX as KONIK_PREFIX
        @konik.sdk.task
        def reserve(order: Order) -> int:
            with lazy_shop.resources.crm():
                return order.items
        @konik.sdk.task
        def ship(order: Order) -> None: ...
        """,
    "helpers": """
        lazy import math
        lazy from lazy_shop import settings
        def total(items: int) -> int:
            return settings.UNREAD if settings.DEBUG else math.floor(items * settings.RATE / 2)
        """,
    "events": "lazy from konik.sdk import Event\npaid = Event('paid', int)",
    "hooks": """
        lazy from konik.sdk import Webhook
        lazy from lazy_shop.events import paid
        hook = Webhook("bank", paid, signature="standard", key="id")
        """,
    "flows": """
        lazy import datetime
        lazy from konik import sdk
        lazy from konik.sdk import Failure, workflow
        lazy from lazy_shop.helpers import total
        lazy from lazy_shop.hooks import hook
        lazy from lazy_shop.model import Order
        lazy from lazy_shop.tasks import reserve, ship
        @workflow
        def buy(order: Order, ships: bool) -> int:
            try:
                items: int = reserve(order)
                if ships:
                    sdk.sleep(datetime.timedelta(days=1))
                    ship(order)
            except Failure:
                return 0
            return total(items)
        """,
    "served": "lazy from lazy_shop.flows import buy\nlazy from lazy_shop.tasks import reserve",
}


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Writes the package `lazy_shop` again, with or without the keyword, and returns a function that imports."""

    def forget():
        for name in [name for name in sys.modules if name.startswith("lazy_shop")]:
            del sys.modules[name]

    def install(files, is_lazy=True):
        forget()
        (folder := tmp_path / str(len(list(tmp_path.iterdir()))) / "lazy_shop").mkdir(parents=True)
        for name, text in ({"__init__": ""} | files).items():
            text = re.sub(r"(?m)^ {8}", "", text)
            (folder / f"{name}.py").write_text(text if is_lazy else re.sub(r"(?m)^lazy ", "", text))
        monkeypatch.syspath_prepend(folder.parent)
        return lambda name: importlib.import_module(f"lazy_shop.{name}")

    yield install
    forget()


def compiled(module):
    return str(module("flows").buy.compile()).replace("lazy ", "")


def deployed(module):
    loaded = loader.load("lazy_shop.flows")
    return [flow.name for flow in loader.deployed_in(loaded)[0]], [x.name for x in loaded.events_with_webhooks()]


@pytest.mark.parametrize(
    "read",
    [
        compiled,
        deployed,
        lambda module: [limit.name for limit in named_limits(module("tasks").reserve.function)],
        lambda module: [kind.__name__ for kind in failures_near(module("tasks").ship)],
        lambda module: module("tasks").reserve.name,
        lambda module: [task.name for task in loader.load("lazy_shop.served").served(Task)],
        lambda module: [flow.name for flow in loader.workflows_in("lazy_shop.served:buy")],
    ],
    ids=["workflow", "deploy", "limits", "failures", "prefix", "served", "named"],
)
def test_the_keyword_changes_no_definition(install, read):
    lazy = read(install(SHOP))
    assert lazy and lazy == read(install(SHOP, is_lazy=False))


def test_a_workflow_with_lazy_imports_runs(install):
    module = install(SHOP)
    buy = module("flows").buy
    assert Cluster(buy).start(buy, module("model").Order(3), False).result == 4


def test_a_task_imports_nothing_for_its_annotations_until_it_is_used(install):
    install(SHOP)("tasks")
    assert "lazy_shop.model" not in sys.modules


def test_modules_may_import_each_other_lazily(install):
    tasks = "from konik.sdk import task\nlazy from lazy_shop.model import Order\n@task\ndef load() -> Order: ..."
    model = "import dataclasses\nfrom lazy_shop.tasks import load\n@dataclasses.dataclass\nclass Order:\n    n: int"
    module = install({"tasks": tasks, "model": model})
    assert module("tasks").load.returns is module("model").Order


def test_an_unused_lazy_module_is_not_imported(install):
    flows = "lazy import colorsys\nfrom konik.sdk import workflow\n@workflow\ndef flow() -> None:\n    pass"
    flow = install({"flows": flows})("flows").flow
    sys.modules.pop("colorsys", None)
    flow.compile()
    loader.load("lazy_shop.flows").events_with_webhooks()
    assert "colorsys" not in sys.modules


def test_a_lazy_import_that_fails_is_reported_with_its_reason(install):
    flows = (
        "lazy from absent import RATE\nfrom konik.sdk import workflow\n@workflow\ndef flow() -> int:\n    return RATE"
    )
    module = install({"flows": flows, "served": "lazy from absent import charge"})
    with pytest.raises(WorkflowSyntaxError, match="No module named 'absent'") as refusal:
        module("flows").flow.compile()
    assert refusal.value.lineno == 5
    with pytest.raises(UsageError, match="No module named 'absent'"):
        loader.load("lazy_shop.served").served(Task)


@pytest.mark.parametrize("read", ["TOKEN", "secrets.TOKEN", "secrets.Keys.token"])
def test_a_masked_constant_is_refused_beside_an_annotation_that_cannot_be_read(install, read):
    secrets = """
        from konik.sdk import Masked
        lazy from absent import Model
        model: Model | Undefined
        TOKEN: Masked[str] = "t0ken"
        class Keys:
            model: Model
            token: Masked[str] = "t0ken"
        """
    flows = f"""
        from konik.sdk import workflow
        lazy from lazy_shop import secrets
        lazy from lazy_shop.secrets import TOKEN
        @workflow
        def flow() -> str:
            return {read}
        """
    with pytest.raises(WorkflowSyntaxError, match="is masked"):
        install({"secrets": secrets, "flows": flows})("flows").flow.compile()
