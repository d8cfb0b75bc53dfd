"""A masked field masks the parameter, result or variable that holds it."""

from dataclasses import dataclass
from typing import Annotated, Generic, NewType, TypedDict, TypeVar

import pydantic
import pytest

from konik.api.pb.task_def_pb2 import TaskDef
from konik.sdk import Task, Var, struct
from konik.sdk.resources.definitions import missing_masks, task_def_differences
from konik.sdk.values.schema import is_masked
from konik.sdk.values.typedefs import struct_definition, type_definition

T = TypeVar("T")
Secret = Annotated[str, Var(masked=True)]


@dataclass
class Login:
    password: Secret
    previous: "Login | None" = None


@dataclass
class Box(Generic[T]):
    item: T


@dataclass
class Method: ...


@dataclass
class Card(Method):
    number: Secret


class Headers(TypedDict):
    token: Secret


class Settings(pydantic.BaseModel):
    key: pydantic.SecretStr


class Connection(pydantic.BaseModel):
    url: Annotated[pydantic.AnyUrl, Var(masked=True)]


@struct
@dataclass
class Citizen:
    phone: Secret


@struct
@dataclass
class Keyring:
    owner: Citizen
    keys: list[Secret]


@pytest.mark.parametrize(
    "annotation",
    [Secret, Secret | None, NewType("Token", Secret), list[Secret], Login, dict[str, Login], Box[Secret], Method]
    + [Headers, Settings, pydantic.SecretStr, Connection, list[Citizen], Keyring, Annotated[Citizen, Var(masked=True)]],
)
def test_a_masked_part_masks_the_whole(annotation):
    assert is_masked(annotation) and type_definition(annotation).masked


@pytest.mark.parametrize("annotation", [str, Box[str], Annotated[str, Var(name="other")]])
def test_nothing_else_is_masked(annotation):
    assert not is_masked(annotation) and not type_definition(annotation).masked


def test_a_struct_def_masks_its_own_fields():
    assert is_masked(Citizen) and not type_definition(Citizen).masked
    assert struct_definition(Citizen).struct_def.fields["phone"].field_type.masked


def test_a_task_def_that_an_earlier_release_registered_gets_the_masks():
    def renew(login: Login, days: int) -> Login:
        """Renews a login."""

    def as_it_was(credentials: dict, days: int) -> dict: ...

    old, new = Task(as_it_was, "renew").definition(), Task(renew).definition()
    stored = TaskDef(input_vars=old.input_vars, return_type=old.return_type)
    assert new.merge_masks and not old.merge_masks
    assert task_def_differences(new, stored) == []

    request = missing_masks(new, stored)
    assert [(each.name, each.type_def.masked) for each in request.input_vars] == [
        ("credentials", True),
        ("days", False),
    ]
    assert request.return_type.return_type.masked and not request.HasField("description")
    assert missing_masks(new, TaskDef(input_vars=request.input_vars, return_type=request.return_type)) is None
