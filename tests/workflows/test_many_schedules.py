"""A program that has a schedule for each customer."""

from datetime import UTC, datetime

from konik.sdk import workflow
from konik.sdk.resources import schedule_rivals, searches
from konik.testing import Cluster


@workflow
def bill(customer: str) -> str:
    return customer


def test_a_new_schedule_leaves_no_search_open(monkeypatch):
    """The test kit's event loop would report each one as a destroyed task."""
    opened = []

    def pages(*arguments):
        opened.append(searches.pages(*arguments))
        return opened[-1]

    monkeypatch.setattr(schedule_rivals, "pages", pages)
    Cluster(bill).sync_client().start(bill.every("0 6 L * *", id="ada"), "ada")
    assert [search.ag_frame for search in opened] == [None]


def test_schedules_with_one_expression_keep_their_own_zones():
    client = Cluster(bill, now=datetime(2030, 1, 1, tzinfo=UTC)).sync_client()
    for id, zone in (("a", "Europe/Berlin"), ("b", "America/New_York"), ("c", "UTC")):
        client.start(bill.every("0 6 L * *", timezone=zone, id=id), id)
    hours = {schedule.id: schedule.next_time.astimezone(UTC).hour for schedule in client.schedules()}
    assert hours == {"a": 5, "b": 11, "c": 6}
