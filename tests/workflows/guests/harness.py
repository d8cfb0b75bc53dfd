"""A supplier's form, and the public listener's real routes in front of state machines in memory."""

from dataclasses import dataclass, field
from datetime import timedelta
from types import SimpleNamespace

from google.protobuf.json_format import MessageToDict

from konik.api.pb.internal_pb2 import SetRandomSecret
from konik.cluster.config import PublicConfig
from konik.cluster.partitions import link_keys
from konik.sdk import Answer, Assignment, File, Masked, ask, reassign, reminder, reveal, task, workflow
from konik.sdk.values.conversion import to_value
from konik.server.http.capacity import UNLIMITED
from konik.server.http.plain.file_store import FileStore
from konik.server.http.plain.spool import UploadSpool
from konik.server.http.plain.store_requests import StoreRequests
from konik.server.http.plain.transfers import Transfers
from konik.server.http.public.budgets import Budgets
from konik.server.http.public.listener import PublicRoutes
from konik.server.http.public.requests import PublicServices
from konik.testing import Cluster
from konik.testing.guests import PUBLIC_URL
from tests.earlier_versions import unasked_classes
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.retracing.library import note

DAY = timedelta(days=1)
ADDRESS = "ada@supplier.example"


@dataclass
class Supplier:
    name: str
    iban: Masked[str] = ""
    scans: list[File] = field(default_factory=list)


@dataclass
class Outcome:
    user: str
    caller: str
    name: str
    scans: list[File]
    iban: str


@task
def mail(form: Assignment) -> None: ...


@workflow
def onboard(address: str, terms: File | None = None) -> Outcome:
    answer = ask.answer(
        Supplier,
        guest=address,
        title="Your details",
        notes="For order 7",
        show=terms,
        initial=Supplier("Acme"),
        exclude=["boss@buyer.example"],
        notify=mail,
        reminders=[reminder(20 * DAY, mail)],
        escalate=[reassign(40 * DAY, group="buyers")],
    )
    return Outcome(answer.user, answer.caller, answer.value.name, answer.value.scans, reveal(answer.value.iban))


def kit_with(*workflows):
    """Its state has a secret, as a real cluster's does."""
    kit = Cluster(*workflows)
    kit.engine.call("konik.SetRandomSecret", SetRandomSecret(secret=bytes(range(32))))
    return kit


def mails(kit):
    return [call[1] for call in kit.calls if call[0] == mail.name]


class PublicGateway(Gateway):
    def __init__(self, *engines, files=None, url=PUBLIC_URL):
        super().__init__(*engines)
        self.partitions = SimpleNamespace(any=lambda: self)
        store = FileStore(files and str(files), 2_000_000, UploadSpool(files, lambda: 0), StoreRequests(), Transfers())
        settings = PublicConfig(listen="127.0.0.1:1", url=url)
        self._services = PublicServices(self, settings, store, UNLIMITED, Budgets(4096))
        self._application = PublicRoutes(self._services)

    async def operate(self, name, request):
        assert name == link_keys.OPERATION
        return await link_keys.on_read(self.engines[0], request)

    def request(self, *arguments):
        self._services.budgets = Budgets(4096)  # No test waits for its turn.
        return super().request(*arguments)


class Guest:
    """Sends what the page of a link does."""

    def __init__(self, gateway, link):
        self.gateway = gateway
        self.headers = {"authorization": f"Bearer {link.partition('#')[2]}"}

    def read(self):
        return self.gateway.get("/guest/form", **self.headers)

    def draft(self):
        results = self.read().json["form"]["userTaskRun"].get("results", {})
        return {name: next(iter(value.values())) for name, value in results.items()}

    def save(self, **values):
        return self.send("draft", values)

    def answer(self, **values):
        return self.send("answer", values)

    def send(self, route, values):
        results = {name: MessageToDict(to_value(value)) for name, value in values.items()}
        return self.gateway.post(f"/guest/{route}", {"results": results}, **self.headers)

    def upload(self, content):
        return self.gateway.request("POST", "/guest/files?filename=scan.txt", content, self.headers)

    def download(self, file):
        return self.gateway.get(f"/guest/files/{file['content']['$stored'].rpartition('/')[2]}", **self.headers)

    def statuses(self):
        """Tries every route."""
        missing = {"content": {"$stored": "x/y"}}
        responses = self.read(), self.save(name="x"), self.upload(b"x"), self.download(missing), self.answer(name="x")
        return {response.status for response in responses}


def opened(flow=onboard):
    kit = kit_with(flow)
    run = kit.start(flow, ADDRESS)
    return kit, run, Guest(PublicGateway(kit.engine), mails(kit)[0].url)


@dataclass
class Quote:
    cents: int

    def __post_init__(self):
        if self.cents % 100:
            raise ValueError("only whole euros")


@workflow
def quoted(address: str) -> Answer[Quote]:
    return ask.answer(Quote, guest=address, notify=mail, escalate=[reassign(DAY, user=ADDRESS)])


def quoted_by_0_8():
    """Like `opened`, with a program whose step validates the answer."""
    with unasked_classes():
        return opened(workflow(name="quoted")(quoted.function))


def asking(title="Details", other=None, suffix="", notes=None):
    @workflow(name="flow")
    def flow(address: str) -> str:
        note("first")
        return ask(Supplier, guest=other or address, title=title, notes=notes, notify=mail).name + suffix

    return flow
