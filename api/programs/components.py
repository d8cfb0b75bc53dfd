"""Merges the definitions of many schemas into the components of one OpenAPI document."""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from hashlib import blake2b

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
        self._by_type: dict[str, Schema] = {}
        self._has_adopted = False

    def add(self, wanted: str, schema: Schema) -> Schema:
        """Returns a reference to the schema."""
        name = self._names.take(wanted)
        schema.pop("title", None)  # Some generators prefer it to the name.
        self.schemas[name] = schema
        return {"$ref": f"#/components/schemas/{name}"}

    def adopt(self, owned: Sequence[tuple[str, Schema]]) -> None:
        """Adds the `$defs` of each owner's schema, and redirects its references in place.

        A class keeps its name if that means one type everywhere. Otherwise every owner puts its own name in front. No
        owner keeps the plain name, so a deploy cannot silently give it another meaning. Equal types share the first
        of their components, and the further names are aliases. A later call never changes a name.
        """
        unambiguous = self._unambiguous(owned)
        types = [_type_digests(schema.get("$defs", {})) for _, schema in owned]
        digests = {name: digest for each in types for name, digest in each.items()}
        shared = {name: self._of_type(identifier(name), x, digests[name]) for name, x in sorted(unambiguous.items())}
        for (owner, schema), digests in zip(owned, types, strict=True):
            targets = {
                name: shared.get(name) or self._of_type(owner + identifier(name), each, digests[name])
                for name, each in schema.get("$defs", {}).items()
            }
            for name, reference in list(_references(schema)):
                reference.update(targets[name])
        self._has_adopted = True

    def _of_type(self, wanted: str, schema: Schema, digest: str) -> Schema:
        if digest not in self._by_type:
            self._by_type[digest] = self.add(wanted, schema)
        elif not self._has_adopted:
            self.add(wanted, dict(self._by_type[digest]))
        return self._by_type[digest]

    def target(self, reference: Schema) -> Schema:
        """Returns the component, or an empty schema if this is no reference."""
        return self.schemas.get(reference.get("$ref", "").rpartition("/")[2], {})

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


def _type_digests(definitions: Mapping[str, Schema]) -> dict[str, str]:
    """Two definitions have one digest if they and all those that they lead to have the same names and schemas."""
    used = {name: sorted({target for target, _ in _references(each)}) for name, each in definitions.items()}
    own = {name: _digest(name, each) for name, each in definitions.items()}
    found = {}
    for name in definitions:
        reached, seen = [name], {name}
        for each in reached:
            reached += [target for target in used[each] if target not in seen]
            seen.update(used[each])
        found[name] = _digest(*map(own.get, reached))
    return found


def _digest(*parts: object) -> str:
    return blake2b(json.dumps(parts).encode(), digest_size=16).hexdigest()


def _references(schema: Schema) -> Iterator[tuple[str, Schema]]:
    """Yields each reference after its target's name."""
    return ((each["$ref"].rpartition("/")[2], each) for each in schemas_in(schema) if "$ref" in each)


def schemas_in(schema: Schema) -> Iterator[Schema]:
    """Yields the schema and its parts. It follows only keywords, because a field can be called `$ref`."""
    pending = [schema]
    for each in pending:
        yield each
        pending += [*each.get("$defs", {}).values(), *each.get("properties", {}).values()]
        pending += [*each.get("anyOf", ()), *each.get("oneOf", ()), *each.get("prefixItems", ())]
        parts = map(each.get, ("items", "additionalProperties", "x-content"))
        pending += (part for part in parts if isinstance(part, dict))
