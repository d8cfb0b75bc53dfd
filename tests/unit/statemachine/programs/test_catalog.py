"""The compiler's catalog and the documentation list exactly what the evaluator supports."""

import re
from pathlib import Path

from konik.sdk.compiler import catalog
from konik.sdk.resources.modules import LANGUAGE
from konik.statemachine import programs, version
from konik.statemachine.programs import meter
from konik.statemachine.programs.language import LANGUAGES
from konik.statemachine.programs.library.attributes import TYPES
from konik.statemachine.programs.library.tables import LIBRARIES
from konik.statemachine.programs.linker.linking import DEPTH_MAX
from konik.statemachine.programs.values.classes import ISO_CALENDAR_DATE
from tests.unit.statemachine.programs.samples import ATTRIBUTES, FUNCTIONS, METHODS


def keywords(operations):
    accepted = [operation.keywords for operation in operations]
    return None if None in accepted else frozenset().union(*accepted)


def test_the_catalog_equals_the_tables():
    library = LIBRARIES[LANGUAGE]
    assert catalog.FUNCTIONS == {name: operation.keywords for name, operation in library.functions.items()}
    assert catalog.METHODS == {name: keywords(operations.values()) for name, operations in library.methods.items()}
    assert catalog.ATTRIBUTES == {*library.attributes, *ISO_CALENDAR_DATE.fields, "__class__"}
    assert catalog.TYPES == TYPES.keys()


def test_the_sdk_compiles_for_the_last_change_of_the_evaluator():
    source = "".join(path.read_text() for path in Path(programs.__file__).parent.rglob("*.py"))
    used = [getattr(version, name) for name in re.findall(r"\bversion\.([A-Z][A-Z_0-9]+)", source)]
    assert max(each.version for each in used if isinstance(each, version.Change)) <= LANGUAGE <= LANGUAGES[-1]


def test_the_catalog_has_the_limits():
    assert catalog.DEPTH_MAX == DEPTH_MAX
    assert (catalog.LENGTH_MAX, catalog.INT_BITS_MAX) == (meter.SMALL.text, meter.INT_BITS_MAX)


def test_the_documentation_names_every_operation():
    words = set(re.findall(r"\w+", (Path(__file__).parents[4] / "docs" / "reference" / "programs.md").read_text()))
    assert {name.rpartition(".")[2] for name in (*FUNCTIONS, *METHODS, *ATTRIBUTES)} - words == set()
