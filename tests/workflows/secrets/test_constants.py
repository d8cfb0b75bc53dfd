"""The compiler warns of a secret that becomes part of a workflow's code."""

import pytest

from tests.workflows.shop import release

PROGRAM = """
import os
from dataclasses import dataclass
from typing import Annotated

from konik.sdk import Var, task, workflow

Secret = Annotated[str, Var(masked=True)]

@dataclass(frozen=True)
class Login:
    user: str
    password: Secret

KEY, DATABASE, REGION = (os.environ[name] for name in ("SHOP_API_KEY", "SHOP_DATABASE", "SHOP_REGION"))
HEADER, PHRASE, LOGIN = "Bearer " + KEY, "sesame-3", Login("ada-lovelace", "sesame-4")

@task
def plain(text: str) -> None: ...

@task
def masked(text: Secret) -> None: ...

@task
def enter(login: Login) -> None: ...

@workflow
def flow(given: Secret) -> None:
    {}
"""


@pytest.mark.parametrize(
    ("statement", "subject"),
    [
        ("plain(KEY)", "the environment variable SHOP_API_KEY"),
        ("plain(HEADER)", "the environment variable SHOP_API_KEY"),
        ("plain(DATABASE)", "the environment variable SHOP_DATABASE"),
        ("masked(PHRASE)", "the masked constant PHRASE"),
        ("masked('Bearer ' + PHRASE)", "the masked constant PHRASE"),
        ("kept: Secret = PHRASE; plain(kept)", "the masked constant PHRASE"),
        ("plain(LOGIN.password)", "the masked constant LOGIN.password"),
        ("enter(LOGIN)", "the masked constant LOGIN"),
        ("plain(LOGIN.user)", None),
        ("plain(REGION); masked(given)", None),
    ],
)
def test_a_secret_in_the_compiled_code_causes_a_warning(statement, subject, tmp_path, monkeypatch, recwarn):
    monkeypatch.setenv("SHOP_API_KEY", "sesame-1")
    monkeypatch.setenv("SHOP_DATABASE", "postgresql://shop:sesame-2@localhost/shop")
    monkeypatch.setenv("SHOP_REGION", "eu-central")
    compiled = release(PROGRAM.format(statement), tmp_path).flow.compile().SerializeToString()
    messages = [str(each.message) for each in recwarn if each.category is UserWarning]
    assert (b"sesame" in compiled) == bool(subject)
    assert [each.partition(" is part of")[0] for each in messages] == ([f"flow: {subject}"] if subject else [])
    assert "sesame" not in str(messages)
