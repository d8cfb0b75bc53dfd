"""The tasks, classes and child workflows that the generated workflows compute with."""

from dataclasses import dataclass, field
from typing import Annotated

import pydantic

from konik.sdk import (
    Event,
    Failure,
    Masked,
    Request,
    Stream,
    TaskException,
    Var,
    WorkflowEvent,
    struct,
    task,
    task_context,
    workflow,
)

CANARY = "canary"
VALUE = f"made-up-{CANARY}"

Secret = Annotated[str, Var(masked=True)]

told = Event("told", Secret)
whispered = Event("whispered", Secret)
poked = Event("poked", str)
never = Event("never", str)
asked = Request("asked", str, reply=Secret)
inquired = Request("inquired", str, reply=str)
published = WorkflowEvent("published", str)
hidden = WorkflowEvent("hidden", Secret)


@dataclass
class Login:
    user: str
    password: Secret

    def reveal(self) -> str:
        return self.password


@struct
@dataclass
class Card:
    holder: str
    number: Secret


class Settings(pydantic.BaseModel):
    key: pydantic.SecretStr


@dataclass
class Signup:
    name: str
    pin: Masked[str] = ""
    tan: Secret = ""


registered = Event("registered", Login)
announced = WorkflowEvent("announced", Login)
progress = Stream("progress", Login)


@dataclass
class Box:
    text: str = ""
    items: list[str] = field(default_factory=list)

    def put(self, text: str) -> None:
        self.items.append(text)

    def copy_to(self, other: list[str]) -> None:
        other.append(self.text)

    def add(self, text: str) -> None:
        self.text = text

    def get(self, into: list[str]) -> None:
        into.append(self.text)

    @property
    def filed(self) -> bool:
        self.items.append(self.text)
        return True


class Declined(Failure):
    content: str


class Rejected(Exception):
    def __init__(self, *, detail: str) -> None:
        super().__init__("rejected")
        self.detail = detail


class Refusal(Failure):
    content: Secret


def keep(into: list[str], text: str) -> None:
    into.append(text)


def extend(into, more) -> None:
    into += more


def keep_inside(lists: list[list[str]], text: str) -> None:
    keep(lists[0], text)


def complaint(text: str) -> str:
    try:
        return str(int(text))
    except ValueError as error:
        return str(error)


@task
def issue() -> Secret:
    return VALUE


@task
def issue_login() -> Login:
    return Login("ada", VALUE)


@task
def unwrap(settings: Settings) -> str:
    return settings.key.get_secret_value()


@task
def echo(text: str) -> str:
    task_context().log(text)
    return text


@task
def boxed(text: str) -> Box:
    return Box(text)


@task
def misfile(text: str) -> Login:
    return Login(text, "")


@task(retries=1)
def crash(text: str) -> None:
    raise ValueError(text)


@task(retries=0)
def reject(text: str) -> None:
    raise Rejected(detail=text)


@task(retries="unlimited")
def keep_crashing(text: str) -> None:
    raise ValueError(text)


@task
def decline(text: str) -> None:
    raise Declined(text)


@task
def refuse() -> None:
    raise Refusal(VALUE)


@task
def decline_by_name(text: str) -> None:
    raise TaskException("declined", text, text)


@task(retries=1)
def resume(text: str) -> str:
    saved = task_context().checkpoint(lambda: text if task_context().attempt_number == 0 else "computed again")
    if task_context().attempt_number == 0:
        raise ValueError(saved)
    return saved


def password() -> Secret:
    return VALUE


@task
def log_in() -> None:
    assert task_context().checkpoint(password) == VALUE
    assert task_context().checkpoint(lambda: [Login("ada", VALUE)]) == [Login("ada", VALUE)]


@task
def pause() -> None: ...


@workflow
def echoes(text: str) -> str:
    copy = echo(text)
    return copy


@workflow
def guards(text: Secret) -> Secret:
    copy = echo(text)
    return copy


@workflow
def crashes(text: str) -> None:
    crash(text)


@workflow
def rejects(text: str) -> None:
    raise Rejected(detail=text)


@workflow
def crashes_guarded(text: Secret) -> None:
    int(text)


@workflow
def crashes_on_its_own() -> None:
    raise ValueError(issue())


@workflow
def delegates() -> None:
    crashes_on_its_own()


@workflow
def issues_card() -> Card:
    return Card("ada", issue())


@workflow
def issues() -> Secret:
    return issue()


@workflow
def greets(login: Login) -> str:
    return login.user


@workflow
def relays(login: Login) -> Login:
    return login
