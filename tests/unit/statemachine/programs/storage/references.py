"""Checks the bookkeeping of a heap."""

import json
from collections import Counter

from konik.statemachine.programs.storage import cells


def collect_garbage(run):
    while run.host.cells[b"h"].split()[3] != b"0":
        run.step("pass")


def check_reference_counts(run):
    """Every object is counted as often as cells refer to it, and the header has the size of all cells and texts."""
    collect_garbage(run)
    texts = {key[1:].decode(): cell.decode() for key, cell in run.host.cells.items() if key.startswith(b"t")}
    stored = {key: cell for key, cell in run.host.cells.items() if b"|" in cell and not key.startswith(b"t")}
    references = Counter(int(address) for cell in stored.values() for address in cell.partition(b"|")[0].split())
    addresses = {int.from_bytes(key[1:7]) for key in run.host.cells if key.startswith(b"o")}
    assert references == {each: int(run.host.cells.get(cells.object_key(each, "c"), 1)) for each in addresses}
    heads = [json.loads(cell.partition(b"|")[2]) for cell in stored.values() if b'|["packed",null' in cell]
    assert sorted(texts) == sorted(head[-1][0] for head in heads if isinstance(head[-1], list))
    size = sum(len(key) + len(cell) for key, cell in stored.items()) + sum(map(len, texts.values()))
    assert int(run.host.cells[b"h"].split()[1]) == size
