"""Makes a pair of releases from a seed, deploys the second over the first, and checks what arrives."""

import re
import sys
import warnings
from copy import deepcopy
from dataclasses import replace
from random import Random
from typing import NamedTuple
from unittest.mock import patch

from pydantic import PydanticUserError

from konik.sdk import AlreadyExists, DeployError, KonikError, from_value, to_value
from konik.sdk.registration.contracts import Contract
from konik.sdk.registration.signatures import Signature
from konik.sdk.values.schema import round_trip_problem
from konik.sdk.values.typedefs import struct_definition, type_definition
from konik.testing import Cluster
from tests.workflows.deploys import definitions, edits
from tests.workflows.deploys.definitions import Alias, Author, Record
from tests.workflows.deploys.meanings import Meanings
from tests.workflows.shop import release

VALUES = 4
"""How many values each release sends."""

OPAQUE_IN_0_2 = re.compile(r"deque\[|OrderedDict\[|    M\w+ = Decimal|msgspec\.Meta")
"""The types whose inside release 0.2.0 has not stored."""


class Pair(NamedTuple):
    old: object
    new: object
    edits: list
    must_be_accepted: bool
    is_upgraded: bool
    """Whether the old release was registered as Konik 0.2.0 did it, without the details of its types."""

    def __str__(self):
        old, new = (each.DEFINITIONS.removeprefix(definitions.IMPORTS) for each in (self.old, self.new))
        return f"{' + '.join(self.edits)}{' after an upgrade' * self.is_upgraded}\n--- old{old}--- new{new}"


class Unusable(Exception):
    """The generated program is not valid Python, or Konik refuses it without any deploy."""


def pair_of(route, seed, folder):
    random = Random(f"{route.name} {seed}")
    while True:
        try:
            return _pair(route, Author(random), folder)
        except Unusable:
            continue


def _pair(route, author, folder):
    random = author.random
    if route.name == "parameters":
        root = author.record(1, "NamedTuple")
    elif route.name == "form":
        root = author.record(1, random.choice(["dataclass", "pydantic", "attrs", "msgspec"]))
    else:
        root = author.any(random.randint(1, 2))
    holder = Alias("", "", [deepcopy(root)])
    made = [edits.apply_one(holder, author) for _ in range(random.choice([1, 1, 2, 3]))]
    if holder.parts[0] == root:
        raise Unusable
    old, new = _release(route, root, "old", random, folder), _release(route, holder.parts[0], "new", random, folder)
    if round_trip_problem(old.T):
        raise Unusable
    (name, directions), *others = made
    is_promised = not others and route.needs <= directions and _keeps_promises(route, name, old, new)
    is_upgraded = random.random() < 0.3 and not OPAQUE_IN_0_2.search(old.DEFINITIONS + new.DEFINITIONS)
    return Pair(old, new, [name for name, _ in made], is_promised, is_upgraded and route.has_workflow)


def _keeps_promises(route, edit, old, new):
    """Whether the manual has no further rule that refuses this edit on this route."""
    if route.name == "parameters" and edit == "remove_a_field":
        return False
    if route.name == "form" and old.T.__name__ != new.T.__name__:
        return False
    has_wire_type = route.name in ("event", "stored_event", "request", "published_event")
    return not has_wire_type or type_definition(old.T) == type_definition(new.T)


def _release(route, root, side, random, folder):
    program = route.source.replace("SIDE", side)
    if route.name in ("parameters", "form"):
        is_positional = isinstance(root, Record) and root.library == "NamedTuple"
        if not isinstance(root, Record) or is_positional != (route.name == "parameters"):
            raise Unusable
        program = program.replace("PARAMETERS", ", ".join(each.line("parameters") for each in root.parts))
        program = program.replace("NAMES", ", ".join(each.name for each in root.parts))
    text = definitions.source(root)
    values = ", ".join(root.value(random) for _ in range(VALUES))
    try:
        with warnings.catch_warnings(action="ignore"):
            module = release(f"{text}\nVALUES = [{values}]\n{program}", folder)
            if route.has_workflow:
                list(map(struct_definition, module.flow.compiled.structs))
            else:
                module.take.definition()
                module.make.definition()
        meanings = Meanings(text, text)
        # An ambiguous type changes some of its own values. Those are not the deploy's concern.
        kept = [each for each in module.VALUES if meanings.agree(each, from_value(to_value(each, module.T), module.T))]
    except (SyntaxError, TypeError, ValueError, KonikError, PydanticUserError) as error:
        raise Unusable from error
    finally:
        for path in folder.glob("*.py"):
            sys.modules.pop(path.stem, None)
    if not kept:
        raise Unusable
    module.VALUES[:], module.DEFINITIONS = (kept * VALUES)[:VALUES], text
    return module


def cluster_of_0_2(*workflows):
    """Returns a cluster that has the workflows as release 0.2.0 stored them."""
    describe = Signature.of
    with (
        patch.object(Contract, "added_to", lambda self, module: module),
        patch.object(Signature, "of", lambda task: replace(describe(task), detailed=None)),
    ):
        return Cluster(*workflows, retries=False)


def check(route, pair):
    """Returns whether the deploy was accepted. Raises AssertionError if it has changed a meaning, or was safe."""
    make_cluster = cluster_of_0_2 if pair.is_upgraded else Cluster
    try:
        crossings = route.play(make_cluster(pair.old.flow) if route.has_workflow else None, pair.old, pair.new)
    except (DeployError, AlreadyExists) as refusal:
        assert not pair.must_be_accepted, f"a safe edit is refused: {refusal}\n{pair}"
        return False
    except (KonikError, LookupError, AssertionError) as error:
        raise AssertionError(f"the deploy is accepted, and then: {error!r}\n{pair}") from error
    for writer, reader, arrived, may_convert, may_fail, held in crossings:
        meanings = Meanings(writer.DEFINITIONS, reader.DEFINITIONS, may_convert)
        sent = [each for position, each in enumerate(writer.VALUES) if position not in held]
        assert may_fail or len(arrived) == len(sent), f"only {arrived} of {sent} have arrived\n{pair}"
        for value, got in zip(sent, arrived, strict=False):
            assert meanings.agree(value, got), f"{value!r} has arrived as {got!r}\n{pair}"
    return True
