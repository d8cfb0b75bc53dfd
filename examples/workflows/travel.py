"""A saga: if one booking of a trip fails, the earlier ones are cancelled."""

from konik.sdk import Failure, task, undo, workflow


class NoRoom(Failure):
    content: str


@task
def book_flight(to: str) -> str:
    return f"flight to {to}"


@task
def cancel_flight(flight: str) -> None:
    print(f"cancelled the {flight}")


@task
def book_hotel(to: str) -> str:
    if to == "Bethlehem":
        raise NoRoom("the inn is full")
    return f"hotel in {to}"


@workflow
def travel(to: str) -> str:
    flight = book_flight(to)
    undo(cancel_flight, flight)
    return f"{flight}, {book_hotel(to)}"


@workflow
def travel_anyhow(to: str) -> str:
    """Runs `travel` as a child workflow, and tries another destination if the hotel is full."""
    try:
        return travel(to)
    except NoRoom as failure:
        return f"{travel('Nazareth')}, since {failure.content}"
