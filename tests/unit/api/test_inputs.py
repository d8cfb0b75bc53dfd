"""A value in an ordinary spelling gives the same result. Anything else gets a message that names the cause."""

import time
from codecs import BOM_UTF8
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

from konik.api.inputs.documents import parse_json, read_text
from konik.api.inputs.messages import parse_message
from konik.api.inputs.quantities import parse_boolean, parse_bytes, parse_integer, parse_number, parse_seconds
from konik.api.inputs.times import parse_date, parse_time
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk.resources.spellings import of_datetime


def in_utc(text):
    return parse_time(text, zone=UTC)


SPELLINGS = [
    (parse_boolean, True, ["true", "TRUE", "Yes", "y", "on", "1", " true\r"]),
    (parse_boolean, False, ["false", "False", "no", "off", "0"]),
    (parse_integer, 1000, ["1000", "+1000", "1_000", "1e3", "1000.0", " 1000 ", "01000"]),
    (parse_integer, 2**63 - 1, ["9223372036854775807"]),
    (parse_number, -0.5, ["-0.5", "-.5", "-5e-1", "\N{MINUS SIGN}0.5"]),
    (parse_seconds, 5400, ["5400", "5400s", "90m", "90 min", "1.5h", "1h30m", "1H30M", "1 hour 30 minutes"]),
    (parse_seconds, 5400, ["PT1H30M", "pt90m", "01:30:00", "1h30m0s"]),
    (parse_seconds, 0.3, ["0.3", "300ms", "0.3s", "PT0.3S"]),
    (parse_seconds, 604_800, ["1w", "7d", "7 days", "P7D", "P1W"]),
    (parse_bytes, 1 << 30, ["1073741824", "1GiB", "1 gib", "1Gi", "1024MiB", "1_073_741_824 B"]),
    (parse_bytes, 1_500_000_000, ["1.5GB", "1500 MB", "1.5e9"]),
    (
        in_utc,
        datetime(2023, 11, 26, 15, 6, 40, tzinfo=UTC),
        ["1701011200000", "1701011200", "1701011200.000", "2023-11-26T15:06:40", "2023-11-26 15:06:40 UTC"]
        + ["2023-11-26t15:06:40z", "2023-11-26 16:06:40 +0100", "2023/11/26 15:06:40", "20231126T150640Z"],
    ),
    (in_utc, datetime(2026, 1, 2, 8, tzinfo=UTC), ["2026-1-2 8:00", "2026-01-02-08:00"]),
    (in_utc, datetime(2026, 1, 2, tzinfo=UTC), ["2026-01-02", "20260102", "2026-W01-5", "2026/1/2"]),
    (in_utc, datetime(2026, 1, 2, 8, tzinfo=UTC), ["2026-01-02 09:00:00+01", "2026-01-02T08", "2026-01-02T07:00-01"]),
]


@pytest.mark.parametrize(("parse", "expected", "spellings"), SPELLINGS)
def test_ordinary_spellings_give_the_same_value(parse, expected, spellings):
    assert {text: parse(text) for text in spellings} == dict.fromkeys(spellings, expected)


@pytest.mark.parametrize(
    ("parse", "text", "cause"),
    [
        (parse_boolean, "maybe", "true or false"),
        (parse_integer, "1,000", "comma is ambiguous"),
        (parse_integer, "1.5", "not a whole number"),
        (parse_number, "1,5", "comma is ambiguous"),
        (parse_number, "1e999", "too large"),
        (parse_number, "nan", "not a number"),
        (parse_seconds, "1M", "minutes or months"),
        (parse_seconds, "P1M", "not a duration"),
        (parse_seconds, "PT", "not a duration"),
        (parse_seconds, "1h30", "not a duration"),
        (parse_seconds, "1:30", "not a duration"),
        (parse_seconds, "-5", "negative"),
        (parse_bytes, "1G", "write 1GiB for powers of 1024, or 1GB for 1000"),
        (parse_bytes, "1.5", "add a unit"),
        (parse_time, "01/02/2026", "day and month are ambiguous"),
        (parse_time, "2026-02-30", "day is out of range|must be in range"),
        (parse_time, "2026-12-31 18:00 EST", "2026-12-31T18:00\\+01:00"),
        (parse_time, "2026-12-20-18:00", "no time zone has the offset"),
        (parse_time, "20261220-1015", "no time zone has the offset"),
        (parse_time, "2026-12-20 18-15", "with colons"),
        (parse_time, "2026-12-20 18.30", "only seconds"),
        (parse_time, "2026-12-20 18:30,05", "only seconds"),
        (parse_time, "2026-W02", "not a date"),
        (parse_date, "1701011200", "not a date"),
        (parse_time, "202612311800", "not a time"),
        (parse_time, "9999999d ago", "years, 1 to 9999"),
        (parse_time, "1h", "'1h ago' or 'in 1h'"),
        (parse_json, '{"a": 1, "a": 2}', "'a' twice"),
        (parse_json, "[NaN]", "no NaN"),
        (parse_json, '{\n"a":\xa01}', "line 2.*no-break"),
        (parse_json, "```json\n1\n```", "Markdown fence"),
        (parse_json, "{a: 1}", "line 1, column 2"),
        pytest.param(parse_json, "[" * 100_000, "nested too deeply", id="deep"),
    ],
)
def test_an_ambiguous_or_invalid_value_is_refused_with_the_cause(parse, text, cause):
    with pytest.raises(ValueError, match=cause):
        parse(text)


@pytest.mark.parametrize(("text", "hours"), [("1h", -1), ("1 hour ago", -1), ("-60m", -1), ("in 2h", 2), ("now", 0)])
def test_a_relative_time_counts_from_now(text, hours):
    before, found, after = datetime.now(UTC), parse_time(text, durations_are_past=True), datetime.now(UTC)
    assert before <= found - timedelta(hours=hours) <= after


def test_a_time_without_an_offset_is_local(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "CET-1")
        time.tzset()
        found = parse_time("2026-12-31T18:00")
    time.tzset()
    assert found == datetime(2026, 12, 31, 17, tzinfo=UTC)


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("2026-03-29T02:30", "skips it; write 2026-03-29T01:30:00+01:00 or 2026-03-29T03:30:00+02:00"),
        ("2026-10-25T02:30", "occur twice; write 2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00"),
    ],
)
@pytest.mark.parametrize("zone", [None, ZoneInfo("Europe/Berlin")])
def test_a_local_time_in_a_clock_change_needs_an_offset(monkeypatch, text, cause, zone):
    try:
        monkeypatch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
        time.tzset()
        with pytest.raises(ValueError) as refused:
            parse_time(text, zone=zone)
        assert cause in str(refused.value)
        assert parse_time(f"{text}+01:00", zone=zone).hour == 1
        assert parse_time("2026-03-29T03:00", zone=zone) == datetime(2026, 3, 29, 1, tzinfo=UTC)
    finally:
        monkeypatch.undo()
        time.tzset()


def test_a_naive_datetime_is_read_as_every_other_time():
    assert of_datetime("20261231T1830", may_be_naive=True) == "2026-12-31T18:30:00"
    assert of_datetime("2026-12-31-08:00", may_be_naive=True) == "2026-12-31T08:00:00+00:00"
    with pytest.raises(ValueError, match="with colons"):
        of_datetime("2026-12-31 18.30", may_be_naive=True)


@pytest.mark.parametrize(
    ("text", "nanoseconds"),
    [("2026-01-02 09:00:00+0100", 0), ("2026-01-02T08:00:00.5Z", 500_000_000), ("2026-01-02T08:00:00.000000001Z", 1)],
)
def test_a_time_in_a_message_is_read_as_in_a_command(text, nanoseconds):
    variables = {"at": {"array": {"items": [{"utcTimestamp": text}]}}, "note": {"str": text}}
    found = parse_message({"variables": variables}, RunWfRequest()).variables
    at = found["at"].array.items[0].utc_timestamp
    assert (at.seconds, at.nanos) == (datetime(2026, 1, 2, 8, tzinfo=UTC).timestamp(), nanoseconds)
    assert found["note"].str == text


@given(st.lists(st.sampled_from([*"0159.,:-+_/ TZPeMhdGi", "9" * 30, "2026-12-31", "0001-01-01", "ago", "in "])))
def test_a_parser_raises_nothing_but_value_errors_that_quote_the_input(parts):
    text = "".join(parts)
    for parse in (parse_boolean, parse_integer, parse_number, parse_seconds, parse_bytes, parse_time):
        try:
            parse(text)
        except ValueError as error:
            assert repr(text) in str(error)


@pytest.mark.parametrize("ending", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le"])
def test_a_file_may_have_a_byte_order_mark_and_any_line_ending(tmp_path, encoding, ending):
    (tmp_path / "file").write_bytes(f"\ufeffZoë{ending}2".encode(encoding))
    assert read_text(tmp_path / "file") == "Zoë\n2"


@pytest.mark.parametrize("mark", [b"", BOM_UTF8])
def test_a_file_in_another_encoding_is_refused(tmp_path, mark):
    (tmp_path / "file").write_bytes(mark + "a\në".encode("cp1252"))
    with pytest.raises(ValueError, match="line 2.*save the file as UTF-8"):
        read_text(tmp_path / "file")
