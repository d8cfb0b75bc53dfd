"""A record and a type alias that contain themselves."""

from dataclasses import dataclass
from datetime import date
from typing import TypeAliasType


@dataclass
class Line:
    sku: str
    count: int = 1


@dataclass
class Order:
    lines: list[Line]
    replaces: "Order | None" = None


Nested = TypeAliasType("Nested", "list[Nested | date]")
