"""Values of every type go from the command line to a real node, and come back whole."""

import json

import pytest
from typer.testing import CliRunner

from konik.sdk.cli.main import app

PROGRAM = """
from dataclasses import dataclass
from datetime import datetime
from konik.sdk import Event, struct, workflow

@struct
@dataclass
class Item:
    name: str
    price: float

@struct
@dataclass
class Basket:
    items: list[Item]
    counts: dict[str, int]
    due: datetime
    note: str | None = None

added = Event("added", Item)

@workflow
def echo_basket(basket: Basket) -> Basket:
    return basket

@workflow
def next_item(key: str) -> Item:
    return added.wait(key)

@workflow
def echo(text: str, times: int = 1) -> str:
    return text
"""


@pytest.fixture(scope="module")
def konik(shared_cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("program")
    (folder / "email.py").write_text(PROGRAM)

    def run(*words, code=0):
        result = CliRunner().invoke(app, words)
        assert result.exit_code == code, result.output or result.exception
        return result.output

    run("deploy", str(folder / "email.py"), "--yes")
    return run


def test_a_struct_is_written_as_json(konik):
    basket = {"items": [{"name": "tea", "price": 3}], "counts": {"tea": 2}, "due": "2026-12-31T18:00:00+00:00"}
    assert json.loads(konik("start", "echo-basket", f"basket={json.dumps(basket)}", "--wait")) == basket | {
        "note": None
    }
    konik("send", "added", "k", '{"name": "tea", "price": 1.5}')
    assert json.loads(konik("start", "next-item", "key=k", "--wait")) == {"name": "tea", "price": 1.5}


def test_a_mistake_in_a_struct_is_named_by_its_path(konik):
    said = konik("start", "echo-basket", 'basket={"items": [{"price": "1,5"}]}', code=2)
    assert "basket.items[0].price: '1,5' is not a number" in said
    assert "basket lacks the field 'counts'" in konik("start", "echo-basket", "basket={}", code=2)
    assert "has no field 'item'; it has counts" in konik("start", "echo-basket", 'basket={"item": []}', code=2)


def test_a_long_result_and_a_long_id_reach_a_pipe_whole(konik):
    text, id = "Zoë\n" * 300, "a" * 100
    assert konik("start", "echo", f"text={text}", "--wait", "--id", id) == text + "\n"
    assert id in konik("list", "echo")


def test_several_where_options_must_all_match(konik):
    for text, times in (("a", 1), ("a", 2), ("b", 2)):
        konik("start", "echo", f"text={text}", f"times={times}", "--id", f"{text}{times}")
    listed = konik("list", "echo", "--where", "text=a", "--where", "times=2", "-o", "JSON")
    assert json.loads(listed)["id"]["id"] == "a2"


def test_a_request_file_from_powershell_is_merged_with_fields(konik, tmp_path):
    (tmp_path / "request.json").write_text('{"wfSpecName": "echo"}', encoding="utf-16")
    started = konik("call", "RunWf", "--file", str(tmp_path / "request.json"), "variables.text=Ada", "id=merged")
    assert json.loads(started)["id"] == {"id": "merged"}
    assert "Ada" in konik("get", "variable", "merged/0/text")
    assert "merged" in konik("audit", "--since", "1h", "--run", "merged")
