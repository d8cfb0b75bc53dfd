"""Entries survive the way into bytes and back, and nothing else is taken for one."""

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from konik.cluster import entries
from konik.statemachine.entry import Batch, ClientId, Command, CommandId

NUMBERS = st.integers(0, 2**62)
IDS = st.builds(CommandId, st.text(max_size=20), st.binary(min_size=16, max_size=16), NUMBERS)
COMMANDS = st.builds(
    Command,
    st.text(max_size=20),
    st.text(max_size=20),
    st.text(max_size=20),
    IDS,
    st.none() | st.builds(ClientId, st.text(max_size=20), NUMBERS),
    st.binary(max_size=100),
)
ENTRIES = st.builds(
    Batch, NUMBERS, NUMBERS, st.lists(IDS, max_size=3).map(tuple), st.lists(COMMANDS, max_size=4).map(tuple), NUMBERS
)


@given(ENTRIES)
def test_an_entry_comes_out_as_it_went_in(entry: Batch) -> None:
    assert entries.unpack(entries.pack(entry)) == entry


def test_an_entry_without_an_outage_has_the_format_that_every_release_reads() -> None:
    assert msgpack.unpackb(entries.pack(Batch(7, 1_000, (), ()))) == [1, 7, 1_000, [], []]


@given(st.binary(min_size=1, max_size=200))
def test_bytes_that_are_no_entry_are_unreadable_and_nothing_worse(raw: bytes) -> None:
    try:
        entries.unpack(raw)
    except entries.UnreadableEntry:
        pass


@given(st.lists(NUMBERS | st.text(max_size=5), max_size=8))
def test_an_entry_of_a_later_format_asks_for_a_later_version(fields: list[object]) -> None:
    with pytest.raises(entries.UnreadableEntry, match="install a later one"):
        entries.unpack(msgpack.packb([entries.FORMAT + 1, *fields]))
