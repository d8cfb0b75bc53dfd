"""Time formats that are chosen in the run give CPython's results, also for text that does not match them."""

import random
from datetime import UTC, datetime, timedelta

import pytest

from konik.sdk import workflow
from tests.workflows.python import same_as_python

FORMATS = [
    *("%Y%j", "%y %j %H", "%Y-%W-%w", "%Y %U %a", "%Y-%m %W", "%G-W%V-%u", "%G %V %A", "%G %V", "%Y %V %u"),
    *("%a, %d %b %Y %H:%M:%S %Z", "%F %T%z %Z", "%F %l:%M%P", "%F,%k", "%Y年%m月%d日", "%d %B %Y à %Hh%M"),
]


@workflow
def parse_all(texts: list[str], format: str) -> list[str]:
    found = []
    for text in texts:
        try:
            found.append(repr(datetime.strptime(text, format)))  # noqa: DTZ007
        except ValueError:
            found.append("invalid")
    return found


@workflow
def write_all(timestamps: list[datetime]) -> list[str]:
    return [f"{timestamp:%h %k %l %P %:z} {timestamp.date():%:z}" for timestamp in timestamps]


def random_timestamps(generator):
    new_years = (datetime(generator.randrange(1990, 2040), 1, 1, tzinfo=UTC) for _ in range(40))
    return [day + timedelta(generator.choice([8, 180]) * generator.uniform(-1, 1)) for day in new_years]


@pytest.mark.parametrize("format", FORMATS)
def test_a_string_is_parsed_as_in_python(format):
    generator = random.Random(format)
    texts = [timestamp.strftime(format) for timestamp in random_timestamps(generator)]
    for text in texts * 2:
        position = generator.randrange(len(text))
        replacement = generator.choice([*"01359 é٣ſ\xa0", "", "x" * 200])
        texts.append(text[:position] + replacement + text[position + 1 :])
    same_as_python(parse_all, texts, format)


def test_a_timestamp_is_written_as_in_python():
    same_as_python(write_all, random_timestamps(random.Random(1)))
