"""A retry gives each checkpointed part its own result, with the type that the first attempt has seen."""

import asyncio
import inspect
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum

import pytest

from konik.api.pb.task_requests_pb2 import PutCheckpointRequest
from konik.sdk import RunFailed, task, task_context, to_value, workflow
from konik.testing import Cluster


@task(retries=1)
def job() -> None: ...


@workflow
def flow() -> None:
    job()


class Attempts:
    """Runs `body` in two attempts, of which the first fails afterwards."""

    def __init__(self, body):
        self.results, self.cluster = [], Cluster(flow, retries=True)

        def end(result):
            self.results.append(result)
            if task_context().attempt_number == 0:
                raise ConnectionError("no power")

        async def end_async():
            end(await body(task_context().checkpoint, task_context().attempt_number))

        def end_plain():
            end(body(task_context().checkpoint, task_context().attempt_number))

        self.cluster.replace(job, end_async if inspect.iscoroutinefunction(body) else end_plain)
        self.run = self.cluster.start(flow)
        self.cluster.skip(timedelta(minutes=1))


done = []


@pytest.fixture(autouse=True)
def nothing_done():
    done.clear()


async def turns(count):
    for _ in range(count):
        await asyncio.sleep(0)


async def look_up(city: str, wait: int = 0) -> str:
    await turns(wait)
    done.append(city)
    return city


async def new_number() -> int:
    done.append("number")
    return len(done)


def post(key: str) -> str:
    done.append(key)
    return key


def test_gathered_parts_keep_their_results():
    async def body(save, attempt):
        return await asyncio.gather(save(look_up, "Rome", 5), save(look_up, "Oslo"))

    assert Attempts(body).results == [["Rome", "Oslo"]] * 2 and done == ["Oslo", "Rome"]


def test_only_the_unfinished_one_of_two_gathered_parts_runs_again():
    async def fly(city: str) -> str:
        if task_context().attempt_number == 0:
            await turns(5)
            raise OSError
        return city

    async def body(save, attempt):
        return await asyncio.gather(save(fly, "Rome"), save(look_up, "Oslo"), return_exceptions=True)

    assert Attempts(body).results[1] == ["Rome", "Oslo"] and done == ["Oslo"]


def test_branches_keep_their_results_in_any_order():
    async def body(save, attempt):
        async def trip(city, wait):
            await turns(wait)
            return await save(look_up, city), await save(look_up, f"hotel in {city}")

        return await asyncio.gather(trip("Rome", 9 * attempt), trip("Oslo", 9 - 9 * attempt))

    first, second = Attempts(body).results
    assert first == second == [("Rome", "hotel in Rome"), ("Oslo", "hotel in Oslo")] and len(done) == 4


def test_parts_that_follow_the_order_of_completion_keep_their_results():
    async def body(save, attempt):
        found = {}
        for next_city in asyncio.as_completed([save(look_up, "Rome", 9), save(look_up, "Oslo")]):
            city = await next_city
            found[city] = await save(look_up, f"hotel in {city}")
        return found

    assert Attempts(body).results == [{"Rome": "hotel in Rome", "Oslo": "hotel in Oslo"}] * 2 and len(done) == 4


def test_threads_keep_their_results_in_any_order():
    def body(save, attempt):
        first_is_done = threading.Event()

        def send(key):
            if key == "ab"[attempt]:
                first_is_done.wait()
            try:
                return save(post, key)
            finally:
                first_is_done.set()

        with ThreadPoolExecutor(2) as threads:
            return list(threads.map(send, "ab"))

    assert Attempts(body).results == [["a", "b"]] * 2 and done == ["b", "a"]


def test_a_retry_fails_if_nothing_tells_the_parts_of_two_branches_apart(caplog):
    async def body(save, attempt):
        async def branch():
            return await save(new_number)

        return await asyncio.gather(branch(), branch())

    attempts = Attempts(body)
    assert attempts.results == [[1, 2]] and "so a retry of job would fail" in caplog.text
    with pytest.raises(RunFailed, match="new_number with arguments that look alike.*Give each of them a key"):
        _ = attempts.run.result


def test_keys_tell_such_parts_apart():
    async def body(save, attempt):
        async def branch(key, wait):
            await turns(wait)
            return await save(key, new_number)

        return await asyncio.gather(branch("a", 9 * attempt), branch("b", 9 - 9 * attempt))

    assert Attempts(body).results == [[1, 2]] * 2


def test_a_part_with_a_key_can_be_left_out_or_move():
    def body(save, attempt):
        return {key: save(key, post, key) for key in ("abc", "ca")[attempt]} | {"last": save(post, key="0")}

    assert Attempts(body).results[1] == {"c": "c", "a": "a", "last": "0"} and done == ["a", "b", "c", "0"]


@pytest.mark.parametrize(
    ("body", "message"),
    [
        (
            lambda save, _: [save("page", post, each) for each in "ab"],
            "two checkpoints of this task have the key 'page'",
        ),
        (lambda save, _: save("page"), "takes a function after the key"),
        (lambda save, _: save(17, post, "a"), "or a string as its key, but got int"),
    ],
)
def test_a_key_that_is_misused_is_an_error(body, message):
    with pytest.raises(RunFailed, match=message):
        _ = Attempts(body).run.result


def test_a_part_that_has_failed_does_not_get_the_result_of_the_next():
    def body(save, attempt):
        try:
            first = save(lambda: "primary" if attempt else 1 / 0)
        except ZeroDivisionError:
            first = save(post, "fallback")
        return first, save(post, "last")

    assert Attempts(body).results == [("fallback", "last"), ("primary", "last")] and done == ["fallback", "last"]


def test_a_part_that_is_tried_until_it_succeeds_does_not_run_again():
    def flaky() -> int:
        done.append("try")
        return 1 // (len(done) - 1)

    def body(save, attempt):
        while True:
            try:
                return save("flaky", flaky), save(flaky), save(flaky)
            except ZeroDivisionError:
                continue

    assert Attempts(body).results == [(1, 0, 0)] * 2 and len(done) == 4


def test_checkpoints_of_the_last_release_are_matched_by_their_order():
    cluster = Cluster(flow, retries=True)
    cluster.replace(job, lambda: done.append([task_context().checkpoint(post, each) for each in "abc"]))
    cluster.engine.call("RunWf", flow.options(id="run").request())
    old = cluster.engine.poll("job")
    for each in "xy":
        cluster.engine.call("PutCheckpoint", PutCheckpointRequest(task_run_id=old.task_run_id, value=to_value(each)))
    cluster.engine.fail(old)
    cluster.engine.deliveries.clear()
    cluster.skip(timedelta(minutes=1))
    assert done == ["c", ["x", "y", "c"]]


class Size(Enum):
    LARGE = "large"


@dataclass
class Receipt:
    total: Decimal


@pytest.mark.parametrize(
    "value",
    [
        None,
        (1, "a"),
        tuple(range(20)),
        {Size.LARGE},
        Decimal("2.50"),
        datetime(2030, 1, 2, tzinfo=UTC),
        Receipt(Decimal(3)),
        [Receipt(Decimal(3)), None],
        {1: [date(2030, 1, 2)], 2: []},
        {"text": "a", "count": 1, "items": [1.5]},
        [b"raw"],
        [],
    ],
    ids=repr,
)
def test_a_result_without_an_annotation_keeps_its_type(value):
    assert list(map(repr, Attempts(lambda save, _: save(lambda: value)).results)) == [repr(value)] * 2


def test_a_result_whose_type_is_not_known_keeps_its_classes():
    def prices() -> dict:
        return {"tea": Decimal("2.50")}

    def mixed():
        return [Decimal(1), (2,)]

    results = Attempts(lambda save, _: (save(prices), save(mixed))).results
    assert results == [(prices(), mixed())] * 2


@pytest.mark.parametrize("later", ["cba", "bca", "acb", "bc", "cdab", "baa"])
def test_parts_whose_order_changes_keep_their_results(later):
    attempts = Attempts(lambda save, attempt: "".join(save(post, key) for key in (later if attempt else "abc")))
    assert attempts.results == ["abc", later] and len(done) == 3 + (later in ("cdab", "baa"))


class Customer:
    def __init__(self, name):
        self.name = name

    def mail(self) -> str:
        return post(self.name)


class Row:
    def __init__(self, name):
        self.pk, self.status = ord(name), f"read at {len(done)}"


class Account:
    def __init__(self, name):
        self._number = ord(name)

    def charge(self) -> str:
        return post(chr(self._number))


class Payment:
    def __init__(self, amount):
        self.customer, self.amount = "ada", amount


def pay(payment) -> str:
    return post(chr(int(payment.amount)))


def post_first(payment) -> str:
    return post(payment.amount[0].name)


def with_friends(name):
    """Each of twenty customers knows all the others."""
    friends = [Customer(name) for _ in range(20)]
    for friend in friends:
        friend.friends = friends
    return friends


def post_last(customers) -> str:
    return post(customers[-1])


def post_row(row) -> str:
    return post(chr(row.pk))


def poster(key):
    return lambda: post(key)


WAYS = {
    "argument": lambda save, key: save(post, key),
    "captured variable": lambda save, key: save(lambda: post(key)),
    "default": lambda save, key: save(lambda key=key: post(key)),
    "closure of a factory": lambda save, key: save(poster(key)),
    "body of a lambda": lambda save, key: save((lambda: post("a")) if key == "a" else (lambda: post("b"))),
    "object of a method": lambda save, key: save(Customer(key).mail),
    "plain object": lambda save, key: save(Customer.mail, Customer(key)),
    "private number": lambda save, key: save(Account(key).charge),
    "decimal attribute": lambda save, key: save(pay, Payment(Decimal(ord(key)))),
    "float attribute": lambda save, key: save(pay, Payment(float(ord(key)))),
    "objects in an attribute": lambda save, key: save(post_first, Payment(with_friends(key))),
    "row": lambda save, key: save(post_row, Row(key)),
    "end of a long list": lambda save, key: save(post_last, [""] * 2_000 + [key]),
}


@pytest.mark.parametrize("way", WAYS)
def test_a_retry_fails_instead_of_returning_the_result_of_another_call(way):
    attempts = Attempts(lambda save, attempt: WAYS[way](save, "ab"[attempt]))
    assert attempts.results == done == ["a"]
    with pytest.raises(RunFailed, match="for other inputs.*Give it a key"):
        _ = attempts.run.result


@pytest.mark.parametrize("way", WAYS)
def test_a_retry_with_the_same_inputs_repeats_nothing(way):
    assert Attempts(lambda save, _: [WAYS[way](save, key) for key in "ab"]).results == [["a", "b"]] * 2 == [done] * 2


def test_state_that_outlives_an_attempt_is_no_input():
    sent, loop = [], []
    loop.append(loop)

    def send(key, data=()) -> None:
        sent.append(key)

    Attempts(lambda save, _: [save(send, "a", [loop]), save(lambda: sent.append("b")), save(sent.append, "c")])
    assert sent == ["a", "b", "c"]


class Api:
    def __init__(self):
        self.requests, self.account = 0, ""

    def fetch(self, page) -> str:
        self.requests += 1
        self.has_fetched = True
        return post(self.account + page)

    def fetch_next(self, number=None) -> str:
        return self.fetch("abcd"[self.requests])


@dataclass(slots=True)
class CountingApi:
    requests: int = 0

    def fetch(self, page) -> str:
        self.requests += 1
        return post(page)


class Upload:
    def __init__(self):
        self.sent = {"pages": []}

    def send(self, page) -> str:
        self.sent["pages"].append(page)
        self.token = "secret"
        return post(page)

    def complete(self) -> str:
        return post("".join(self.sent["pages"]))


@pytest.mark.parametrize("kind", [Api, CountingApi])
@pytest.mark.parametrize(
    "way",
    [
        lambda save, api, page: save(api.fetch, page),
        lambda save, api, page: save(lambda: api.fetch(page)),
        lambda save, api, page: save(page, api.fetch, page) if page == "a" else save(api.fetch, page),
    ],
)
def test_what_a_part_changes_in_its_object_is_no_input(kind, way):
    def body(save, attempt):
        api = kind()
        return "".join(way(save, api, page) for page in ("abcd" if attempt else "abc")), api.requests

    assert Attempts(body).results == [("abc", 3), ("abcd", 4)] and done == list("abcd")


def test_what_the_task_changes_in_that_object_is_an_input():
    def body(save, attempt):
        api = Api()
        save(api.fetch, "a")
        api.account = "xy"[min(attempt, 1)]
        save(api.fetch, "b")

    with pytest.raises(RunFailed, match="for other inputs"):
        _ = Attempts(body).run.result


@pytest.mark.parametrize(
    "way",
    [
        lambda save, api, number: save(api.fetch_next),
        lambda save, api, number: save(api.fetch_next, number),
        lambda save, api, number: save(f"page {number}", api.fetch_next),
    ],
)
def test_a_retry_continues_from_the_offset_that_a_skipped_part_has_set(way):
    def body(save, attempt):
        api = Api()
        return "".join(way(save, api, number) for number in range(4 if attempt else 2))

    assert Attempts(body).results == ["ab", "abcd"] and done == list("abcd")


class Ledger:
    def __init__(self):
        self.total, self.amounts, self.counts = Decimal(0), [], Counter()

    def book(self, page) -> str:
        self.total += Decimal("1.50")
        self.amounts.append(self.total)
        self.counts["booked"] += 1
        return post(page)


def test_a_retry_restores_decimals_and_the_numbers_in_lists_and_dicts():
    def body(save, attempt):
        ledger = Ledger()
        amounts = ledger.amounts
        for page in "abc" if attempt else "ab":
            save(ledger.book, page)
        return repr((ledger.total, amounts, ledger.counts))

    totals = [Decimal("1.50"), Decimal("3.00"), Decimal("4.50")]
    assert Attempts(body).results[-1] == repr((totals[-1], totals, Counter(booked=3))) and done == list("abc")


def test_a_retry_skips_the_parts_that_have_made_and_filled_a_list():
    class Log:
        def fetch(self, page) -> str:
            self.sizes = [*getattr(self, "sizes", ()), len(page)]
            return post(page)

    def body(save, attempt):
        log = Log()
        return [save(log.fetch, page) for page in "ab"]

    assert Attempts(body).results == [done, done] and done == ["a", "b"]


def uploading(last_part):
    def body(save, attempt):
        upload = Upload()
        pages = [save(upload.send, page) for page in "ab"]
        return last_part(save, upload) if attempt else pages

    return Attempts(body)


@pytest.mark.parametrize(
    "way", [lambda save, upload: save(upload.complete), lambda save, upload: save(upload.send, "c")]
)
def test_a_retry_runs_no_part_on_an_object_that_lacks_another_change(way):
    attempts = uploading(way)
    with pytest.raises(RunFailed, match="would get its Upload without the changes"):
        _ = attempts.run.result
    assert done == ["a", "b"]
    assert not any(b"secret" in value for value in attempts.cluster.engine.view.pairs.values())


@pytest.mark.parametrize("way", [lambda save, upload: save("c", upload.send, "c"), lambda save, _: save(post, "c")])
def test_it_runs_a_part_with_a_key_or_without_that_object(way):
    assert uploading(way).results == [["a", "b"], "c"] and done == list("abc")


def test_a_part_in_the_place_of_another_function_runs():
    def body(save, attempt):
        if attempt == 0:
            return save(Customer("created").mail)
        return save(post, "uploaded")

    assert Attempts(body).results == done == ["created", "uploaded"]


def test_a_result_that_loses_its_class_is_reported(caplog):
    @dataclass
    class Local:
        number: int

    Attempts(lambda save, _: save(lambda: [1, "a", {"b": None}]))
    assert "return annotation" not in caplog.text
    Attempts(lambda save, _: save(lambda: [Local(1)]))
    assert "return annotation" in caplog.text
