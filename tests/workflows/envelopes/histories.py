"""Random histories in which runs pass their objects around, while runs are deleted and objects are collected."""

import asyncio
import base64
import random
import re
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Annotated

from konik.api.pb.event_requests_pb2 import (
    DeleteCorrelatedEventRequest,
    PutCorrelatedEventRequest,
    PutExternalEventRequest,
)
from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent
from konik.api.pb.ids_pb2 import CorrelatedEventId, ExternalEventDefId, WfRunId
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest, RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.objectstore import names as object_names
from konik.sdk import (
    AlreadyExists,
    Event,
    FailedPrecondition,
    InvalidArgument,
    NotFound,
    ResourceExhausted,
    Sealed,
    SettingError,
    Stored,
    Var,
    ask,
    collect_objects,
    interrupt,
    restart,
    reveal,
    spawn,
    task,
    to_value,
    wf_run_id_text,
    workflow,
)
from konik.sdk.language.attempts import run_blocking
from konik.sdk.values.envelopes import opened
from konik.sdk.values.sealing import Key
from konik.statemachine.programs.codec import untyped
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.workflows.envelopes.clinic import Patient, Scan, files

HOUR, DAY = timedelta(hours=1), timedelta(days=1)
ROOTS = ("a", "b", "a_x")
"""`a_x` is also the id of a child of `a`."""
NAMES = (*ROOTS, "b_x", "a_x_x", "daily", "daily_x")
"""The keys at which runs take their orders."""

orders = Event("orders", tuple[str, str], queue=20)
passed = Event("passed", list, queue=20)
hidden = Event("hidden", Annotated[list, Var(masked=True)], queue=20)
scanned = Event("scanned", Scan, queue=20)
poked = Event("poked", list)

carried: list = []
"""The envelopes that the application has last read from some run, without their types."""


@dataclass
class Delivery:
    items: list


@task
def make(content: str) -> Scan:
    return content.encode()


@task
def seal(content: str) -> Annotated[Patient, Sealed()]:
    return Patient("Ada", "1", content.encode())


@task
def pack() -> Annotated[list, Stored()]:
    return carried


@task
def fetch() -> list:
    return carried


@task
def echo(items: list) -> list:
    return items


def keepers(*, sends):
    """Returns a root's workflow and that of its children. Without `sends`, the collector need not trace objects."""

    def forward(verb: str, target: str, items: list) -> None:
        if verb == "send":
            passed.send(target, items)
        elif verb == "hide":
            hidden.send(target, reveal(items))
        elif verb == "poke":
            poked.interrupt(target, items)

    def keep(verb: str, target: str, items: list) -> None:
        pass

    pass_on = forward if sends else keep

    def obey(key: str, verb: str, target: str, items: list) -> None:
        if verb == "make":
            items.append(make(target))
        elif verb == "seal":
            items.append(seal(target))
        elif verb == "pack":
            items.append(pack())
        elif verb == "fetch":
            items.extend(fetch())
        elif verb == "echo":
            items.extend(echo(items[-1:]))
        elif verb == "take":
            items.extend(passed.wait(key))
        elif verb == "uncover":
            hidden.wait(key)
        elif verb == "scan":
            items.append(scanned.wait(key))
        elif verb == "ask":
            items.extend(ask(Delivery, user="ada").items)
        else:
            pass_on(verb, target, items[-3:])

    @workflow(retention=DAY)
    def child(key: str, items: list) -> list:
        @interrupt(poked)
        def on_poked(more: list) -> None:
            items.extend(more)

        while True:
            verb, target = orders.wait(key)
            if verb == "end":
                return items
            obey(key, verb, target, items)

    @workflow(retention=DAY)
    def root(key: str, items: list, scan: Scan | None = None) -> list:
        @interrupt(poked)
        def on_poked(more: list) -> None:
            items.extend(more)

        if scan is not None:
            items.append(scan)
        while True:
            verb, target = orders.wait(key)
            if verb == "end":
                return items
            if verb == "restart":
                restart(key, items)
            elif verb == "spawn":
                spawn(child.options(id="x"), f"{key}_x", items)
            elif verb == "call":
                items.extend(child.options(id="x")(f"{key}_x", items[-1:]))
            else:
                obey(key, verb, target, items)

    return root, child


KEEPERS = {sends: keepers(sends=sends) for sends in (False, True)}

_PATH = re.compile(rb"default/(?:runs|schedules|events)/[-\w=/]+/\d{10}-[0-9a-f]{64}")
_TABLES = (keys.WF_RUN, keys.CORRELATED_EVENT, keys.EVENT_QUEUE, keys.SCHEDULED_WF_RUN)


class History:
    """Each method in `STEPS` is one step. The log has those that were taken."""

    def __init__(self, seed, objects, monkeypatch):
        self.chance, self.objects, self.log = random.Random(seed), objects, []
        # The collector has to follow envelopes through lists without a type, which runs of 0.7.0 can still send.
        monkeypatch.setattr(untyped, "_require_class", lambda value, meter: None)
        self.root, self.child = KEEPERS[seed % 3 != 0]
        self.cluster = Cluster(self.root, now=datetime(2027, 1, 1, tzinfo=UTC), retries=False)
        self.client = self.cluster.sync_client()
        self.is_traced = self.chance.random() < 0.8
        """Whether the collector has seen every change."""
        self.removed = 0
        self.keep_unused = timedelta() if seed % 2 else HOUR
        self.plain_texts = {}
        """The content of each sealed value, by the text that its envelope has."""
        carried.clear()

        def seal_and_note(key, data, label, seal=Key.seal):
            self.plain_texts[base64.b64encode(sealed := seal(key, data, label))] = data
            return sealed

        monkeypatch.setattr(Key, "seal", seal_and_note)
        monkeypatch.setattr(object_names, "now", lambda: self.cluster.now.timestamp())

    def play(self, length, steps=None):
        if self.is_traced:
            self.collect()
            self.cluster.skip(2 * HOUR)
        names, weights = zip(*(steps or STEPS).items(), strict=True)
        for name in ["start", "start", *self.chance.choices(names, weights, k=length), "collect_later"]:
            self.log.append(name)
            with suppress(AlreadyExists, FailedPrecondition, NotFound, ResourceExhausted):
                getattr(self, name)()

    # The oracle

    def assert_nothing_is_lost(self):
        """Searches the state itself, so that neither a mask nor a seal hides a reference."""
        pending = [value for key, value in self.cluster.engine.view.items() if key.startswith(_TABLES)]
        seen = set()
        for data in pending:
            for path in set(_PATH.findall(data)) - seen:
                seen.add(path)
                assert (file := self.objects / path.decode()).exists(), f"{path} is lost after {self.log}"
                pending.append(file.read_bytes())
            for text in {each for each in self.plain_texts.keys() - seen if each in data}:
                seen.add(text)
                pending.append(self.plain_texts[text])

    def delete_everything(self):
        """Returns the objects that the collector then leaves."""
        self.unschedule()
        for run in self.runs():
            self.remove(run)
        self.cluster.skip(400 * DAY)
        for key in NAMES:
            for event in (passed, hidden, scanned):
                self.drain(event, key)
        for id in (*ROOTS, "b_x"):  # They take the events that wait for them.
            self.cluster.start(self.root.options(id=id, if_exists="replace"), "nobody", [])
        for run in self.runs():
            self.remove(run)
        for _ in range(3):
            self.collect_later()
        return [each for each in files(self.objects) if each.parent.name != "collector"]

    def drain(self, event, key):
        id = CorrelatedEventId(external_event_def_id=ExternalEventDefId(name=event.name), key=key)
        with suppress(Refused):
            while self.cluster.engine.get("GetCorrelatedEvent", id, CorrelatedEvent):
                self.cluster.engine.call("DeleteCorrelatedEvent", DeleteCorrelatedEventRequest(id=id))

    # Choices

    def runs(self):
        found = (each.read() for flow in (self.root, self.child) for each in self.cluster.runs(flow))
        return sorted(found, key=lambda run: (run.start_time.seconds, self.key_of(run)))

    def key_of(self, run):
        id = wf_run_id_text(run.id)
        return id if id in NAMES else "daily_x" if run.id.HasField("parent_wf_run_id") else "daily"

    def some_run(self):
        if not self.runs():
            self.start()
        return self.chance.choice(self.runs())

    def handle(self, run):
        return self.cluster.run(self.root if run.wf_spec_id.name == "root" else self.child, wf_run_id_text(run.id))

    def content(self):
        return f"content {self.chance.randrange(1000)}"

    def carry(self):
        """Reads the latest envelopes of a run, which has to be able to open them."""
        carried[:] = self.handle(self.some_run()).variables().get("items", [])[-3:]
        if not all(isinstance(each, dict) for each in carried):
            carried.clear()  # They are masked.
        opened(carried)
        return list(carried)

    def order(self, verb, target="", run=None):
        key = self.key_of(run or self.some_run())
        self.log.append(f"({key} {verb} {target})")
        try:
            self.cluster.send(orders, key, (verb, target))
        finally:
            carried.clear()  # A task that runs later must not use a value that may have been collected meanwhile.

    # Steps of runs

    def make(self):
        self.order(self.chance.choice(["make", "seal"]), self.content())

    def task_result(self):
        self.carry()
        self.order(self.chance.choice(["fetch", "pack", "echo"]))

    def children(self):
        self.order(self.chance.choice(["spawn", "call"]))

    def restart(self):
        self.order("restart")

    def end(self):
        self.order("end")

    def send(self, verb="send", taking="take"):
        receiver = self.some_run()
        self.order(verb, self.key_of(receiver))
        if self.chance.random() < 0.6:
            self.order(taking, run=receiver)

    def send_masked(self):
        self.send("hide", "uncover")

    def poke(self):
        self.order("poke", self.chance.choice([*ROOTS, "b_x"]))

    def take(self):
        self.order(self.chance.choice(["take", "scan"]))

    # Steps of clients

    def start(self):
        id, scan = self.chance.choice(ROOTS), self.content().encode()
        items = self.carry() if self.runs() else []
        self.cluster.start(self.root.options(id=id, if_exists="replace"), id, items, scan)

    def start_untyped(self):
        id = self.chance.choice(["a", "b"])
        run_blocking(self.cluster.client().run_wf("root", {"key": id, "items": self.carry()}, id=id))

    def publish(self):
        key = self.chance.choice(NAMES)
        self.cluster.send(scanned, key, self.content().encode())
        self.cluster.send(passed, key, self.carry())

    def interrupt(self):
        self.cluster.interrupt(self.chance.choice([*ROOTS, "b_x"]), poked, self.carry())

    def schedule(self):
        daily = self.root.every("0 0 1 * *", id="daily")
        self.cluster.start(daily, "daily", self.carry(), self.content().encode()).trigger()

    def unschedule(self):
        with suppress(NotFound):
            self.cluster.schedule(self.root, "daily").delete()

    def set(self):
        items, run = self.carry(), self.handle(self.some_run())
        self.cluster.pause(run)
        try:
            run.set(items=items)
        finally:
            self.cluster.resume(run)

    def answer(self):
        self.order("ask")
        for form in self.cluster.forms():
            self.cluster.answer(Delivery(self.carry()), "ada", id=form.id)

    def raw(self):
        """As the console's *Run again* and other callers of the API, which cannot copy an object."""
        id, items = self.chance.choice(["a", "b"]), to_value([each for each in self.carry() if "$stored" in each])
        event = {"content": items, "external_event_def_id": ExternalEventDefId(name="passed")}
        method, request, answer = self.chance.choice(
            [
                (
                    "RunWf",
                    RunWfRequest(wf_spec_name="root", id=id, variables={"key": to_value(id), "items": items}),
                    WfRun,
                ),
                ("PutCorrelatedEvent", PutCorrelatedEventRequest(key=id, **event), CorrelatedEvent),
                ("PutExternalEvent", PutExternalEventRequest(wf_run_id=WfRunId(id=id), **event), ExternalEvent),
            ]
        )
        try:
            run_blocking(self.cluster.client().call(method, request, answer))
        except InvalidArgument as refusal:
            assert "belongs to another" in refusal.message

    # Deletion and collection

    def delete(self):
        self.remove(self.some_run())

    def remove(self, run):
        with suppress(NotFound, FailedPrecondition):
            self.cluster.terminate(wf_run_id_text(run.id))
        with suppress(Refused):
            self.cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
        self.cluster.skip(timedelta(seconds=1))

    def lose_changes(self):
        for found in self.client.subscriptions():
            self.client.subscribe(found.name, found.kinds, max_bytes=1024)
            self.is_traced = False

    def ask_another_cluster(self):
        other = Cluster(now=self.cluster.now - 400 * DAY, retries=False)
        with suppress(SettingError):
            assert asyncio.run(collect_objects(other.client(), min_age=HOUR, keep_unused=0 * HOUR, follow=False)) == 0

    def collect(self):
        try:
            collecting = collect_objects(
                self.cluster.client(), min_age=HOUR, keep_unused=self.keep_unused, follow=False
            )
            self.removed += asyncio.run(collecting)
        except SettingError:
            assert "ask_another_cluster" in self.log and not self.is_traced
        self.assert_nothing_is_lost()

    def collect_later(self):
        for _ in range(2):
            self.cluster.skip(self.chance.choice([3 * HOUR, 2 * DAY]))
            self.collect()


STEPS = {
    **dict.fromkeys(["start", "make", "send", "poke", "task_result"], 4),
    **dict.fromkeys(["children", "end", "take", "publish", "interrupt", "schedule", "set", "answer", "raw"], 2),
    **dict.fromkeys(["restart", "start_untyped", "send_masked", "unschedule", "collect"], 1),
    **{"delete": 6, "collect_later": 4, "lose_changes": 0.3, "ask_another_cluster": 0.3},
}
