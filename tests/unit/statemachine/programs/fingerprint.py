"""Prints one digest per case of its outcome, fuel and stored bytes. Standard input has a module and the cases."""

import json
import sys
from hashlib import blake2b

from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.module import link_module
from konik.statemachine.programs.strings import unicode
from tests.unit.statemachine.programs.memory import Run


def digest(value):
    return blake2b(ascii(value).encode(), digest_size=8).hexdigest()


def case_digests(module_text, cases):
    module = link_module(module_text)
    for programs in cases:
        run, seen = Run(module), []
        for program in programs:
            outcome = run.session(program)
            seen.append((outcome if type(outcome) is int else (list(outcome.classes), outcome.text), run.fuel))
        yield digest((seen, sorted(run.host.cells.items())))


def unicode_digests(step=1):
    """Covers every string method that reads Unicode properties, for every character outside the private planes.

    With `step`, it covers only one in that many blocks of 256 characters.
    """
    tests = "isalnum isalpha isdecimal isdigit islower isnumeric isspace istitle isupper".split()
    changes = (str.lower, str.upper, str.title, str.casefold, str.swapcase)
    for start in (*range(0, 0x40000, 0x100), 0xE0000, 0xE0100)[::step]:
        meter = Meter(10**9)
        characters = [each for each in map(chr, range(start, start + 0x100)) if each not in unicode.REVISED_CASE]
        text = " ".join(f"{each}a {each}Σ A{each}Σ" for each in characters)
        changed = [unicode.change_case(meter, change, text) for change in changes]
        answers = [
            list(map(getattr(str, name), unicode.classifiable(meter, "".join(characters), name))) for name in tests
        ]
        yield digest((changed, answers, unicode.string_repr(meter, text)))


if __name__ == "__main__":
    print(*case_digests(*json.load(sys.stdin)), *unicode_digests(int(sys.argv[1])))
