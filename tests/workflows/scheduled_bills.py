"""A workflow that returns its scheduled time, and the times of a schedule's runs."""

from datetime import UTC, datetime

from konik.sdk import workflow


@workflow
def bill(time: datetime) -> list[datetime]:
    return [time, datetime.now(UTC)]


def times(schedule, format="%d %H:%M"):
    return [run.result[0].strftime(format) for run in schedule.runs]
