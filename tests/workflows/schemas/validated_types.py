"""Types with validators, and the calls that send them unchecked values."""

from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated, Literal

from msgspec import Meta
from pydantic import BaseModel, Field

from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs.notes import BUILT
from konik.sdk import Event, to_value

GOOD, BAD = {"start": 1, "end": 3}, {"start": 3, "end": 1}


@dataclass
class Period:
    start: int
    end: int

    def __post_init__(self):
        if self.end < self.start:
            raise ValueError("it ends before it starts")


moved = Event("moved", Period)
booked = Event("booked", Period, queue=10)


def claimed(value):
    """Returns the value with the claim that its sender has built it. No node asks about it, but the run's step does."""
    message = to_value(value)
    message.claim = BUILT
    return message


def start(cluster, flow, **inputs):
    """Starts a run as a program in another language does."""
    variables = {name: to_value(each) for name, each in inputs.items()}
    started = cluster.engine.call("RunWf", RunWfRequest(wf_spec_name=flow.name, variables=variables), WfRun)
    cluster.skip(timedelta(seconds=1))
    return cluster.run(flow, started.id.id)


def answer(cluster, values, user="ada"):
    form = cluster.forms()[0]
    cluster.sync_client().answer(form.run, values, user, id=form.id)


@dataclass
class Bounded:
    count: Annotated[int, Meta(ge=0)]


class Charge(BaseModel):
    kind: Literal["charge"] = "charge"
    cents: int


class Refund(BaseModel):
    kind: Literal["refund"] = "refund"
    cents: int


class Booking(BaseModel):
    movement: Annotated[Charge | Refund, Field(discriminator="kind")]
