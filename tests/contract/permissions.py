"""Writes which permission each call needs into docs/reference/permissions.md. `make permissions` runs it."""

from collections import defaultdict
from pathlib import Path

import konik.statemachine.machine  # noqa: F401  registers the methods
from konik.api.pb.security_pb2 import ACLAction, ACLResource
from konik.statemachine.registry import METHODS, MethodKind

PAGE = Path(__file__).parents[2] / "docs" / "reference" / "permissions.md"
BEGIN, END = "<!-- written by make permissions -->\n", "<!-- to here -->\n"


def written() -> str:
    """The page as it has to be."""
    before, _, rest = PAGE.read_text().partition(BEGIN)
    return before + BEGIN + "\n".join(_table()) + "\n" + END + rest.partition(END)[2]


def _table() -> list[str]:
    calls = defaultdict(list)
    for name, method in sorted(METHODS.items()):
        if method.kind is not MethodKind.INTERNAL:
            pairs = [(ACLResource.Name(resource), ACLAction.Name(action)) for resource, action in method.permissions]
            for pair in pairs or [("a guest's link" if method.traits.for_guests else "none", "")]:
                calls[pair].append(name)
    rows = [f"| {resource} | {action} | {', '.join(names)} |" for (resource, action), names in sorted(calls.items())]
    return ["| resource | action | calls |", "|---|---|---|", *rows]


if __name__ == "__main__":
    PAGE.write_text(written())
