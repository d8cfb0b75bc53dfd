import pytest

from konik.statemachine import limits
from konik.statemachine.runs.incidents.patterns import excerpt, pattern


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("order 7 is unknown", "order 12345 is unknown"),
        ("balance is -5", "balance is 1,234.50"),
        ("no order o-17.", "no order order_A9x."),
        ("id=550e8400-e29b-41d4-a716-446655440000", "id=deadbeefcafe"),
        ("no customer cus_NffrFeUfNVibQx", "no customer cus_9s6XKzkNRiz8i3"),
        ("ada@example.com bounced", "grace.hopper+shop@example.org bounced"),
        ("GET /orders/17/items at 2026-12-26T01:02:03Z", "GET /orders/4/items at 2027-01-01T00:00:00.5+01:00"),
        ("first line\n  second line", "first line second line\n"),
        ("x" * 20 + " 1" * 400, "x" * 20 + " 123456" * 400),
    ],
)
def test_messages_that_differ_in_ids_and_numbers_have_one_pattern(one, other):
    assert pattern(one) == pattern(other)


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("order 7 is unknown", "order 7 is cancelled"),
        ("GET /orders/17", "GET /users/17"),
        ("KeyError: 'customer_identification'", "KeyError: 'delivery_instructions'"),
        ("zamówienie 7 odrzucone", "zamówienie 7 anulowane"),
    ],
)
def test_messages_that_differ_in_words_have_different_patterns(one, other):
    assert pattern(one) != pattern(other)


def test_the_class_keeps_its_digits():
    assert pattern("S3Error: bucket b1 is full", "S3Error") == "S3Error: bucket # is full"
    assert pattern("Http404", "Http404") == "Http404"
    assert pattern("S3Error5 occurred", "S3Error") == "# occurred"


def test_a_long_message_is_cut_between_characters():
    for reduced in (pattern("ż" * 100_000), excerpt("ż" * 100_000)):
        assert reduced == "ż" * (limits.INCIDENT_ERROR_BYTES_MAX // 2)
