"""The random id of a cluster."""

from konik.api.pb.founding_pb2 import Founding
from konik.statemachine import meta
from konik.testing.engine import Engine


def test_the_id_changes_only_with_the_name_that_a_restore_gives():
    engine = Engine()
    for id in "first", "of a later leader":
        engine.call("konik.RecordFounding", Founding(id=id, name="shop"))
    assert meta.founding(engine.view) == Founding(id="first", name="shop", origin="EMPTY")
    engine.call("konik.RecordFounding", Founding(id="second", name="shop-2", origin="UPGRADED"))
    assert meta.founding(engine.view) == Founding(id="second", name="shop-2", origin="RESTORED", predecessor="first")
