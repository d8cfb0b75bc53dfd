"""A consent to a difference in the past does not hide what that difference does to steps far ahead."""

import pytest

from konik.sdk import parallel, sleep, undo
from konik.statemachine.moves.retrace.steps import reordering
from tests.samples import sample
from tests.workflows.retracing.library import DAY, charge, check, deploy, findings, note, release, started

pytestmark = pytest.mark.slow

UNDECIDED = "a later {} may repeat a past one (not checked)"


@pytest.fixture(autouse=True)
def short_horizon(monkeypatch):
    monkeypatch.setattr(reordering, "_HORIZON", 6)


def consents(old, new, days=0):
    cluster, run = started(old)
    cluster.skip(days * DAY)
    deploy(cluster, new)
    return [each for each in findings(run.migrate()) if not each.endswith(("changes", "change"))]


def notify(text: str) -> None:
    note(f"to {text}")
    sleep(DAY)


def reordered(shape, is_reversed):
    texts = "nmlkjihgfedcba" if is_reversed else "abcdefghijklmn"
    first, last = texts[0], texts[-1]

    def long_loop() -> None:
        for text in texts:
            notify(text)

    def result() -> None:
        for text in (first, last):
            notify(text)
            if not check("a"):
                break

    def branches() -> None:
        for batch in ([first], [last]):
            for text in parallel(batch):
                note(text)
            sleep(DAY)

    def outer_item() -> None:
        for text in (first, last):
            with parallel():
                note(text)
                sleep(DAY)

    def popped() -> None:
        left = list(texts)
        while left:
            note(left.pop())
            sleep(DAY)

    def indexed() -> None:
        for index in range(14):
            notify(texts[index])

    def mirrored() -> None:
        for index in range(14):
            notify(str(13 - index if is_reversed else index))

    def counted() -> None:
        index = 13 if is_reversed else 0
        while 0 <= index < 14:
            notify(str(index))
            index += -1 if is_reversed else 1

    def statements() -> None:
        notify(first)
        if check("a"):
            notify(last)

    return locals()[shape]


@pytest.mark.parametrize(
    "shape", sample("long_loop result branches outer_item popped indexed mirrored counted statements".split(), every=3)
)
def test_a_reordered_call_beyond_the_look_ahead_is_not_repeated_unasked(shape):
    assert consents(reordered(shape, False), reordered(shape, True)) == ["arguments:note", "again:note"]


@pytest.mark.parametrize("old, new", [("abcdefghijklmn", "nmlkjihgfedcba"), ("abc", "bax")])
def test_results_are_not_swapped_among_many_or_other_differences(old, new):
    def collecting(texts):
        def flow() -> list[str]:
            noted = [note(text) for text in texts]
            sleep(DAY)
            return noted

        return flow

    assert "in another order" in consents(collecting(old), collecting(new))[0]


def priced(shape, cents):
    def constant() -> None:
        while True:
            charge(cents)
            sleep(DAY)

    def metered() -> None:
        total, prices = 0, {"basic": cents}
        while True:
            total += charge(check("usage") * prices["basic"])
            sleep(DAY)

    def by_month() -> None:
        month = 0
        while True:
            month += 1
            if not charge(month * cents):
                charge(5)
            sleep(DAY)

    def discounted() -> None:
        price = 100
        for month in range(999):
            if month == 1:
                price -= cents
            rebate = month % 2
            charge(price - rebate)
            sleep(DAY)

    return locals()[shape]


@pytest.mark.parametrize("shape", ["constant", "metered", "by_month", "discounted"])
@pytest.mark.parametrize("days", [1, 8])
def test_a_price_fix_in_an_endless_loop_needs_one_consent(shape, days):
    notes = [] if shape == "constant" else [UNDECIDED.format("charge")]
    assert consents(priced(shape, 10), priced(shape, 31), days) == ["arguments:charge", *notes]


def worded(shape, word):
    def helper() -> None:
        while True:
            notify(word)

    def with_input(name: str = "Ada") -> None:
        text = word + name
        while True:
            if note(text):
                sleep(DAY)

    def numbered() -> None:
        for month in range(99):
            note(f"{word} {month}")
            sleep(DAY)

    def farewell() -> None:
        while check("next"):
            notify(word)
        notify("Bye")
        note(f"{word} again")

    def through_alias() -> None:
        state = {"text": word}
        alias = state
        while True:
            note(state["text"])
            sleep(DAY)
            alias["text"] = str(check("next"))

    def other_statement() -> None:
        notify(word)
        note(str(check("next")))

    return locals()[shape]


@pytest.mark.parametrize(
    "shape", sample("helper with_input numbered through_alias other_statement farewell".split(), every=3)
)
def test_a_corrected_text_is_reported_as_unchecked_only_if_the_old_one_can_return(shape):
    notes = [UNDECIDED.format("note")] * (shape in ("through_alias", "other_statement"))
    assert consents(worded(shape, "Helo"), worded(shape, "Hello")) == ["arguments:note", *notes]


def test_a_call_that_moves_to_a_distant_statement_with_a_fixed_argument_is_reported():
    def old(name: str = "Ada") -> None:
        note(name)
        sleep(DAY)

    def new(name: str = "Ada") -> None:
        note("Bob")
        sleep(DAY)
        if check("a"):
            note(str(name))

    assert consents(old, new) == ["arguments:note", UNDECIDED.format("note")]


def refunding(charges, refunds):
    def flow() -> None:
        if charges:
            charge(1)
        sleep(DAY)
        note("shipped")
        if refunds:
            undo(release, "refund")

    return flow


def charging_above(least):
    def flow() -> None:
        is_due = check("abc") > least
        if is_due:
            charge(1)
        sleep(DAY)
        if is_due:
            undo(release, "refund")

    return flow


@pytest.mark.parametrize(
    "old, new", [(refunding(False, False), refunding(True, True)), (charging_above(5), charging_above(1))]
)
def test_a_skipped_call_is_not_compensated_by_a_later_undo(old, new):
    assert "could compensate" in consents(old, new)[0]


def test_an_undo_of_the_old_code_does_not_prevent_a_skip():
    assert consents(refunding(False, True), refunding(True, True)) == ["skip:charge"]


@pytest.mark.parametrize(
    "count, shift, days, expected",
    [(4, 2, 0, ["again:note"]), (4, 0.5, 0, []), (20, 10, 0, ["undecided"]), (10, 8, 7, ["undecided"])],
)
def test_the_report_says_if_a_formula_may_repeat_a_call_beyond_the_look_ahead(count, shift, days, expected):
    def rotated(shift):
        def flow() -> None:
            for index in range(count):
                notify(str((index + shift) % count))

        return flow

    expected = [UNDECIDED.format("note") if each == "undecided" else each for each in expected]
    assert consents(rotated(0), rotated(shift), days) == ["arguments:note", *expected]
