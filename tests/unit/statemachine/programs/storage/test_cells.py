"""Cells have the text that the standard library gives, whichever library has written it."""

import json

from hypothesis import example, given
from hypothesis import strategies as st

from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.storage.cells import Cells, float_item


class Storage(dict):
    put = dict.__setitem__


TEXTS = st.text(st.characters(exclude_categories=()))
SCALARS = st.none() | st.booleans() | st.integers(-(2**128), 2**128) | st.floats() | TEXTS
ITEMS = st.lists(SCALARS | st.lists(TEXTS, max_size=1) | st.dictionaries(TEXTS, TEXTS, max_size=2))


@given(ITEMS, st.lists(st.integers(1, 2**48)))
@example([1e16, 1e-5, -0.0, 5e-324, 2**127 + 1, "".join(map(chr, range(256))) + "\u2028\U0001f600"], [])
@example([float("nan"), float("-inf")], [1, 2])
@example([1e16, float("inf"), "\ud83d\ude00"], [3])
@example([{"\udc00": ""}], [])
def test_a_cell_is_written_and_read_as_by_the_standard_library(items, references):
    cells = Cells(storage := Storage(), Meter())
    cells.write(b"k", [float_item(each) if type(each) is float else each for each in items], references)
    text = json.dumps(items, ensure_ascii=False, separators=(",", ":"))
    assert storage[b"k"] == f"{' '.join(map(str, references))}|{text}".encode(errors="surrogatepass")
    assert repr(cells.read(b"k")) == repr(items)
