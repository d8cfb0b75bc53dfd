"""Merges the definitions of many schemas into the components of one OpenAPI document."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from konik.api.programs.json_schema import Schema


def identifier(name: str) -> str:
    """`place-order` becomes `PlaceOrder`. The result is a valid name of a type in every common language."""
    joined = "".join(word[0].upper() + word[1:] for word in re.findall("[A-Za-z0-9]+", name))
    return joined if joined[:1].isalpha() else f"N{joined}"


class DistinctNames:
    """Gives out names that differ in more than their letter case, because generators name files after them."""

    def __init__(self) -> None:
        self._uses = Counter[str]()

    def __contains__(self, name: str) -> bool:
        return name.lower() in self._uses

    def take(self, wanted: str) -> str:
        """Adds a number to a name that is taken."""
        name = wanted
        while name in self:
            self._uses[wanted.lower()] += 1
            name = f"{wanted}{self._uses[wanted.lower()]}"
        self._uses[name.lower()] = 1
        return name


class Components:
    def __init__(self) -> None:
        self.schemas: dict[str, Schema] = {}
        self._names = DistinctNames()

    def add(self, wanted: str, schema: Schema) -> Schema:
        """Returns a reference to the schema."""
        name = self._names.take(wanted)
        schema.pop("title", None)  # Some generators prefer it to the name.
        self.schemas[name] = schema
        return {"$ref": f"#/components/schemas/{name}"}

    def adopt(self, owned: Sequence[tuple[str, Schema]]) -> None:
        """Adds the `$defs` of each owner's schema, and redirects its references in place.

        A class keeps its name if that means one type everywhere. Otherwise every owner puts its own name in front. No
        owner keeps the plain name, so a deploy cannot silently give it another meaning.
        """
        shared = {name: self.add(identifier(name), each) for name, each in sorted(self._unambiguous(owned).items())}
        for owner, schema in owned:
            definitions = schema.get("$defs", {}).items()
            targets = {name: shared.get(name) or self.add(owner + identifier(name), x) for name, x in definitions}
            for name, reference in list(_references(schema)):
                reference.update(targets[name])

    def _unambiguous(self, owned: Sequence[tuple[str, Schema]]) -> dict[str, Schema]:
        found, ambiguous, users = dict[str, Schema](), list[str](), defaultdict[str, list[str]](list)
        for _, schema in owned:
            for name, definition in schema.get("$defs", {}).items():
                if found.setdefault(name, definition) != definition or identifier(name) in self._names:
                    ambiguous.append(name)
        for name, definition in found.items():
            for used, _ in _references(definition):
                users[used].append(name)
        for name in ambiguous:
            if found.pop(name, None) is not None:
                ambiguous += users[name]
        return found


def _references(schema: Schema) -> Iterator[tuple[str, Schema]]:
    """Yields each reference after its target's name. It follows only keywords, because a field can be called `$ref`."""
    pending = [schema]
    for each in pending:
        if "$ref" in each:
            yield each["$ref"].rpartition("/")[2], each
        pending += [*each.get("$defs", {}).values(), *each.get("properties", {}).values()]
        pending += [*each.get("anyOf", ()), *each.get("prefixItems", ())]
        pending += filter(None, map(each.get, ("items", "additionalProperties", "x-content")))
