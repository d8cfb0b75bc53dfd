"""A call goes only to the workers of its queue, and a prefix keeps the names of two programs apart."""

import sys
import types

from konik.sdk import from_value, task, workflow
from konik.testing import Cluster


@task
def download(name: str) -> str:
    return f"host-of-{name}"


@task(queue="gpu")
def render(name: str) -> str:
    return name


@workflow
def film(name: str) -> list[str]:
    return [render(name), render.options(queue=download(name))("there"), render.options(queue="default")("anywhere")]


def test_the_test_kit_serves_every_queue():
    assert Cluster(film).start(film, "a").result == ["a", "there", "anywhere"]


def test_only_a_poll_of_the_calls_queue_gets_it():
    cluster = Cluster(film)
    engine = cluster.engine
    del cluster._worker.tasks["render"]
    engine.begin_term(engine.machine.term + 1)  # It drops the tickets of the kit's worker.
    cluster.start(film, "a")
    before = len(engine.deliveries)
    for queue in ("", "host-of-a"):
        engine.offer("render", queue=queue)
    assert engine.delivered(before) is None
    engine.offer("render", queue="gpu")
    assert from_value(engine.delivered(before).variables[0].value) == "a"


def test_the_prefix_of_a_package_names_its_tasks(monkeypatch):
    names = []
    for package in ("billing", "shop"):
        monkeypatch.setitem(sys.modules, package, types.ModuleType(package))
        monkeypatch.setitem(sys.modules, f"{package}.mail", module := types.ModuleType(f"{package}.mail"))
        sys.modules[package].KONIK_PREFIX = package
        exec("def send_mail(to: str) -> None: ...", vars(module))
        names += [task(module.send_mail).name, task(name="chosen")(module.send_mail).name]
    assert names == ["billing-send-mail", "chosen", "shop-send-mail", "chosen"]
