# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Writes the renaming and the program that take a run's heap from the old loop to the new one."""

from functools import partial

from konik.api.programs import tree
from konik.api.programs.serialization import dump
from konik.statemachine.moves.analysis.rounds.carry import Override, Remark, Setup
from konik.statemachine.moves.analysis.rounds.code import plain_name, rewritten
from konik.statemachine.moves.analysis.rounds.first_values import CodeSlice
from konik.statemachine.moves.analysis.rounds.variables import Variables


class HeapTransfer:
    """`last` are further statements for the end of the program."""

    def __init__(self, names: Variables, last: list[tree.Statement]) -> None:
        self._names, self._old, self._new = names, names.old.version, names.new.version
        self._places, self._originals = [names.new.place], dict[str, str]()
        self._bindings: list[tree.Statement] = []
        """The statements that give the inputs to a computation."""
        # An input has no cell until it is read, so it is copied and not renamed.
        inputs = self._old.inputs & self._new.inputs
        moved = {name: source for name, source in names.kept.items() if name != source}
        self.renamed = {name: source for name, source in moved.items() if source not in inputs}
        self.unbound = tuple(
            sorted(self._old.names - inputs - (names.kept.keys() - moved.keys()) | self.renamed.keys())
        )
        statements: list[tree.Statement] = [
            tree.Assign(tree.Var(x), tree.Var(moved[x])) for x in moved if x not in self.renamed
        ]
        statements += self._computation(names.computed, set(), "%first.")
        for name, source in names.kept.items():
            if plain_name(name) and name in names.new.live & names.new.bound and name not in inputs:
                statements += self._when_unbound(name, source)
        statements += [*self._computation(names.derived, names.present, "%derived."), *last]
        statements += [tree.Forget(list(self._originals))] if self._originals else []
        self._statements = statements
        self.setup = Setup(tuple(map(dump, statements)), tuple(self._places), self._originals)
        self._new.budget.spend(len(self.setup.program))

    def override(self, variable: str, kept: dict[str, str], remarks: list[Remark]) -> Override:
        """Returns the changes for a run whose old `variable` was set, so that it keeps these further names."""
        renamed, originals, replacements = {}, {}, {}
        for name in filter(self._names.computed.__contains__, kept):
            holder = source = kept[name]
            if source in self.unbound:
                renamed[holder := f"%set.{source}"] = source
            position = self._statements.index(self._assignment(name, "%first."))
            replacements[position] = dump(_unless_unbound(tree.Assign(tree.Var(name), tree.Var(holder)), []))
        for position, statement in enumerate(self._statements) if variable in self._old.inputs else ():
            self._new.budget.spend(len(self.setup.statements[position]))
            changed = rewritten(statement, partial(self._with_original, variable))
            if changed != rewritten(statement, lambda form: form):
                originals[f"%input.{variable}"] = variable
                replacements[position] = dump(changed)
        return Override(kept, renamed, originals, replacements, tuple(remarks))

    def _with_original(self, name: str, form: tree.Node) -> tree.Node:
        """Makes a computation start from the input as it was passed."""
        if isinstance(form, tree.Assign) and form.value == tree.Var(name) and form in self._bindings:
            return tree.Assign(form.target, tree.Var(f"%input.{name}"))
        return form

    def _when_unbound(self, name: str, source: str) -> list[tree.Statement]:
        """The new code relies on a value that the old code may not have assigned yet.

        The name then gets its first value. If that cannot be computed, reading it keeps the run from switching.
        """
        old, value, read = self._names.old, self._names.after[name], tree.Do(tree.Var(name))
        if source in old.live & old.bound:
            return []
        if source in old.bound or value.dependency or self._names.missing_inputs(value):
            return [tree.SetPlace(0), read]
        return [_unless_unbound(read, self._computation([name], set(), f"%{len(self._places)}."))]

    def _computation(self, names: list[str], present: set[str], prefix: str) -> list[tree.Statement]:
        if not names:
            return []
        value = CodeSlice(self._names.new, names, present)
        statements = value.statements({x: self._input(x, value) for x in value.inputs}, self._places, prefix)
        self._bindings += statements[: len(value.inputs)]
        return statements + [self._assignment(name, prefix) for name in names]

    def _assignment(self, name: str, prefix: str) -> tree.Statement:
        assignment = tree.Assign(tree.Var(name), tree.Local(prefix + name))
        return assignment if name in self._names.new.bound else _unless_unbound(assignment, [])

    def _input(self, name: str, value: CodeSlice) -> tree.Var:
        """Returns the expression for the value with which a run has got an input."""
        new = self._new
        is_mutated = new.changes(value.points).objects & new.objects.of(name, self._names.new.head)
        is_variable = name not in self._old.inputs
        # The variable may no longer hold what the run was started with, so the computation gets the original.
        if self._names.is_overwritten(name) or (name in self._names.kept and (is_mutated or is_variable)):
            self._originals[f"%input.{name}"] = name
            return tree.Var(f"%input.{name}")
        return tree.Var(name)


def _unless_unbound(statement: tree.Statement, otherwise: list[tree.Statement]) -> tree.Statement:
    return tree.Try([statement], [tree.ExceptClause(["UnboundLocalError"], None, otherwise)])
