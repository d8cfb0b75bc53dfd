"""Commands and searches refuse a plain value in a marked place, before the cluster sees it."""

import json
from collections import OrderedDict
from dataclasses import dataclass
from typing import Annotated

import pytest

from konik.sdk import Event, FailedPrecondition, InvalidArgument, Request, Sealed, ask, interrupt, workflow
from konik.testing import Cluster
from konik.testing.client import EngineClient
from tests.samples import sample
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.envelopes.clinic import SECRET, Patient, Secret


@dataclass
class Signature:
    by: Secret
    witness: Secret | None = None


@dataclass
class Refusal:
    reason: str


Whole = Annotated[Patient, Sealed()]
signed, named = Event("signed", Signature), Event("named", Secret)
decided, asked = Event("decided", list[Signature | Refusal]), Request("asked", Whole, reply=int)


@dataclass
class Release:
    patient: Whole


@workflow
def intake(patient: Patient, codes: OrderedDict[str, Secret] | None = None) -> Secret:
    @interrupt(asked)
    def on_asked(whole: Whole) -> int:
        return 1

    ask(Release, user="ada")
    named.wait("17")
    decided.wait("17")
    return signed.wait("17").by


def sealed(value):
    return {"$sealed": {"value": value}}


def text(argument):
    return argument if isinstance(argument, str) else json.dumps(argument)


ADA = {"name": "Ada", "ssn": SECRET}


@pytest.fixture
def cluster(monkeypatch):
    """It has the run `run`. The test fails if a request has the secret."""
    cluster, sent, call = connect(monkeypatch, Cluster(intake)), [], EngineClient.call

    def recording(self, name, request, *others, **options):
        sent.append(request.SerializeToString())
        return call(self, name, request, *others, **options)

    monkeypatch.setattr(EngineClient, "call", recording)
    cluster.start(intake.options(id="run"), Patient("Ada", SECRET))
    yield cluster
    assert sent and SECRET.encode() not in b"".join(sent)


@pytest.mark.parametrize(
    ("arguments", "message"),
    sample(
        [
            (("send", "signed", "17", {"by": SECRET}), 'signed.by is Sealed; write {"$sealed": {"value": …}}'),
            (("send", "signed", "17", {"by": sealed("a"), "witness": SECRET}), "signed.witness is Sealed"),
            (("send", "signed", "17", {"by": {"$sealed": SECRET}}), "signed.by is Sealed"),
            (("send", "signed", "17", {"by": {"$stored": {"value": SECRET}}}), "signed.by is Sealed"),
            (("send", "signed", "17", {"bye": SECRET}), "signed has no field 'bye'"),
            (("send", "named", "17", SECRET), "named is Sealed"),
            (("send", "signed", "17", f'{{"by": {SECRET}'), "invalid JSON"),
            (("send", "decided", "17", [{"reason": "no"}, {"by": SECRET}]), "decided[1].by is Sealed"),
            (("send", "decided", "17", [SECRET]), "decided[0] has a Stored or Sealed part"),
            (("request", "run", "asked", ADA), "asked is Sealed"),
            (("interrupt", "run", "named", {"a": SECRET}), "named is Sealed"),
            (("answer", "run", f"patient={text(ADA)}"), "patient is Sealed"),
            (("start", "intake", f"patient={text(ADA)}", "--event", f"named={SECRET}"), "named is Sealed"),
            (("start", "intake", f"patient={text(ADA)}", f"codes={text({'a': SECRET})}"), "codes.a is Sealed"),
            (("list", "intake", "--where", f"patient.ssn={SECRET}"), "patient.ssn is Sealed"),
        ],
        every=3,
    ),
)
def test_a_command_names_the_place_and_its_marker(cluster, arguments, message):
    assert message in konik(*map(text, arguments), code=2).stderr


def test_marked_values_are_sent(cluster):
    konik("answer", "run", f"patient={text(sealed(ADA))}", "--user", "ada")
    konik("send", "named", "17", text(sealed(SECRET)))
    konik("send", "decided", "17", text([{"reason": "no"}, {"by": sealed(SECRET)}]))
    konik("send", "signed", "17", text({"by": sealed(SECRET), "witness": None}))

    assert cluster.run(intake, "run").result == SECRET


def test_a_search_by_a_sealed_input_is_refused(cluster):
    with pytest.raises(InvalidArgument, match="patient.ssn is Sealed"):
        list(cluster.sync_client().runs(intake, where={"patient.ssn": SECRET}))


def test_a_sealed_answer_can_be_repeated_but_not_changed(cluster):
    (form,) = cluster.forms()
    for _ in range(2):
        cluster.answer(Release(Patient("Ada", SECRET)), id=form.id)
    with pytest.raises(FailedPrecondition, match="already answered"):
        cluster.answer(Release(Patient("Ada", "other")), id=form.id)
