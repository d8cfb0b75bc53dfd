"""Workflows that use `match`, exceptions in loops and `finally`."""

from dataclasses import dataclass
from enum import Enum

from konik.sdk import Failure, parallel, task, undo, workflow


class Odd(Failure): ...


class Big(Failure): ...


class Colour(Enum):
    RED = "red"
    BLUE = "blue"
    GREEN = "green"


@dataclass
class Point:
    x: int
    y: float = 0.5
    name: str | None = None
    colour: Colour = Colour.RED


@task
def look(n: int) -> bool:
    return n % 2 == 0


@task
def check(n: int) -> int:
    if n > 10:
        raise Big("too big")
    if n % 2:
        raise Odd("odd")
    return n


@task
def double(n: int) -> int:
    return 2 * n


@workflow
def matched(colour: Colour, n: int) -> str:
    match colour:
        case Colour.RED if n > 2:
            return "warm"
        case Colour.RED | Colour.BLUE:
            text = "cold"
        case _:
            text = "none"
    match double(n):
        case 2:
            return text + " 2"
        case _:
            return text


@workflow
def sorted_out(points: list[Point], pair: tuple[int, str]) -> str:
    good: list[Point] = []
    total = Point(0)
    for point in points:
        total.x += point.x
        if point.x > 1:
            good.append(point)
    for x in [1, 2.5]:
        total.y += x * 3
    names = "".join(["a"]) + pair[1]
    for number in range(3):
        made = Point(number)
        made.x += 1
        good.append(made)
    last = 0
    for point in good:
        last = last * 10 + point.x
    return f"{len(good)} {last} {total.x} {total.y} {names} {pair[0] + 1}"


@task
def note(what: str) -> None: ...


def first_even(start: int) -> int:
    for n in range(start, start + 3):
        try:
            if look(n):
                return n
        finally:
            note(f"looked at {n}")
            n = 100
    return -1


@workflow
def at_last(n: int) -> str:
    text = f"{first_even(n)} "
    for i in range(4):
        try:
            try:
                if i == n:
                    continue
                if i + n == 5:
                    break
                text += f"{check(i * n)} "
            finally:
                note(text)
                text += "inner "
        except Odd:
            text += "odd "
        finally:
            text += "outer "
    try:
        undo(note, "undone")
        check(2 * n)
        return text
    finally:
        text += "never seen"
        with parallel():
            note("one")
            note("one")
