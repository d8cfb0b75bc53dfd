"""Five everyday computations over many records, as dataclasses and as dicts, in a workflow and in plain Python.

Each gets its records as JSON, and passes its outcome on as JSON. The workflow also keeps the outcome in its heap.
"""

import gc
import json
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import asdict, dataclass
from typing import Any

from konik.sdk import task, workflow
from konik.server.runtime import tune_garbage_collector
from konik.testing import Cluster

type Row = dict[str, Any]

STATES = ("open", "paid", "shipped")
ORDERS_PER_CUSTOMER = 10


@dataclass
class Order:
    id: int
    customer: str
    state: str
    quantity: int
    price: float


@dataclass
class Customer:
    id: str
    name: str


@dataclass
class Invoice:
    order: int
    name: str
    amount: float


def filter_records(orders: list[Order], customers: list[Customer]) -> list[Order]:
    return [order for order in orders if order.state != "open" and order.quantity > 2]


def filter_dicts(orders: list[Row], customers: list[Row]) -> list[Row]:
    return [order for order in orders if order["state"] != "open" and order["quantity"] > 2]


def group_records(orders: list[Order], customers: list[Customer]) -> dict[str, list[Order]]:
    groups = defaultdict(list)
    for order in orders:
        groups[order.customer].append(order)
    return dict(groups)


def group_dicts(orders: list[Row], customers: list[Row]) -> dict[str, list[Row]]:
    groups: dict[str, list[Row]] = {}
    for order in orders:
        groups.setdefault(order["customer"], []).append(order)
    return groups


def join_records(orders: list[Order], customers: list[Customer]) -> list[Invoice]:
    by_id = {customer.id: customer for customer in customers}
    return [Invoice(order.id, by_id[order.customer].name, order.quantity * order.price) for order in orders]


def join_dicts(orders: list[Row], customers: list[Row]) -> list[Row]:
    by_id = {customer["id"]: customer for customer in customers}
    return [
        {"order": order["id"], "name": by_id[order["customer"]]["name"], "amount": order["quantity"] * order["price"]}
        for order in orders
    ]


def sort_records(orders: list[Order], customers: list[Customer]) -> list[Order]:
    return sorted(orders, key=lambda order: (order.customer, -order.price))


def sort_dicts(orders: list[Row], customers: list[Row]) -> list[Row]:
    return sorted(orders, key=lambda order: (order["customer"], -order["price"]))


def format_records(orders: list[Order], customers: list[Customer]) -> list[str]:
    return [f"{order.id:06d} {order.customer} {order.state.upper()} {order.price:.2f}" for order in orders]


def format_dicts(orders: list[Row], customers: list[Row]) -> list[str]:
    return [f"{order['id']:06d} {order['customer']} {order['state'].upper()} {order['price']:.2f}" for order in orders]


type Computation = Callable[[Any, Any], Any]

COMPUTATIONS: dict[str, Computation] = {
    "filtering dataclasses": filter_records,
    "filtering dicts": filter_dicts,
    "grouping dataclasses": group_records,
    "grouping dicts": group_dicts,
    "joining dataclasses": join_records,
    "joining dicts": join_dicts,
    "sorting dataclasses": sort_records,
    "sorting dicts": sort_dicts,
    "formatting dataclasses": format_records,
    "formatting dicts": format_dicts,
}


def _tables(compute: Computation, count: int) -> tuple[list[Any], list[Any]]:
    customers = [Customer(f"c-{number}", f"Customer {number}") for number in range(count // ORDERS_PER_CUSTOMER)]
    orders = [
        Order(number, customers[number * 7919 % len(customers)].id, STATES[number % 3], number % 10, number % 997 / 4)
        for number in range(count)
    ]
    if _takes_dicts(compute):
        return list(map(asdict, orders)), list(map(asdict, customers))
    return orders, customers


def _takes_dicts(compute: Computation) -> bool:
    return bool(compute.__annotations__["orders"] == list[Row])


def workflow_ms(compute: Computation, count: int) -> float:
    """Returns the CPU time of all log entries of one run, with a node's settings of the garbage collector."""
    orders, customers = _tables(compute, count)
    orders_type, customers_type, outcome_type = compute.__annotations__.values()
    received = []

    @task
    def load_customers() -> customers_type:  # type: ignore[valid-type]
        return customers

    @task
    def load_orders() -> orders_type:  # type: ignore[valid-type]
        return orders

    @task
    def save(outcome: outcome_type) -> None:  # type: ignore[valid-type]
        received.append(outcome)

    @workflow
    def flow() -> int:
        known = load_customers()
        outcome = compute(load_orders(), known)
        save(outcome)
        return len(outcome)

    cluster = Cluster(flow, retries=False)
    apply = cluster.engine.apply
    seconds = 0.0

    def timed(*commands: Any, **options: Any) -> Any:
        nonlocal seconds
        start = time.thread_time()
        results = apply(*commands, **options)
        seconds += time.thread_time() - start
        return results

    cluster.engine.apply = timed  # type: ignore[method-assign]
    tune_garbage_collector()
    _ = cluster.start(flow).result
    gc.unfreeze()
    assert received == [compute(orders, customers)], "the workflow's outcome differs from Python's"
    return 1000 * seconds


def python_ms(compute: Computation, count: int) -> float:
    """Returns the CPU time for reading the same JSON with the standard library, computing, and writing JSON."""
    texts = [json.dumps(table, default=vars) for table in _tables(compute, count)]
    tune_garbage_collector()
    start = time.thread_time()
    orders, customers = map(json.loads, texts)
    if not _takes_dicts(compute):
        orders = [Order(**row) for row in orders]
        customers = [Customer(**row) for row in customers]
    json.dumps(compute(orders, customers), default=vars)
    seconds = time.thread_time() - start
    gc.unfreeze()
    return 1000 * seconds


async def measure(timer: Callable[[Computation, int], float], count: int) -> dict[str, float]:
    return {name: timer(compute, count) for name, compute in COMPUTATIONS.items()}
