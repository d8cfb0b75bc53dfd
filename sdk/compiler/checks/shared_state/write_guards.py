"""Adds run-time checks for a write that would lose the update of another branch or of a handler.

The thread notes the object and the value that it reads. Before it writes to the same place, it looks whether the value
has changed, apart from its own changes. If so, a number is added to the present value, and any other write raises.
The same holds for a variable that a handler assigns or changes in place, and for the arguments of `restart`.

    total = cart.total + fee()      seen = cart.total; total = seen + fee()
    cart.total = total              if cart.total != seen: raise Unsupported
                                    cart.total = total

Between coroutines, across an `await` that can suspend, it only logs, because Python loses that update too.
"""

import logging
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.shared_state.stale_writes import (
    WHOLE,
    Flow,
    Part,
    Path,
    Read,
    Site,
    Write,
    code_of,
    is_restart,
)
from konik.sdk.compiler.ir import Block, Thread, Variable
from konik.sdk.compiler.translation.asyncio_objects import Unsupported
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import is_immutable

_LOST = (
    "another branch or a handler has changed {} since this code read it before a step, so this write loses that "
    "update. Assign the step's result to a name first, and read the value after the step"
)
_LOST_BY_RESTART = (
    "a handler has changed {} since the arguments of restart() were computed from it, so the restart loses that "
    "update. Pass the variable itself, outside `try … finally`"
)
_NUMBERS = ["int", "float", "decimal.Decimal", "datetime.timedelta"]
_COLLECTIONS = ["list", "dict", "set"]


class _Source(NamedTuple):
    """A read that may be of the place which a write overwrites."""

    site: Site
    path: Path
    is_indirect: bool
    """Whether the code has used an object around that place, as in `order.total = price(order)`."""
    is_copied: bool
    """Whether it has used the items of the collection at that place, so that a change of those counts."""
    is_any_key: bool = False
    """Whether the key is known only later, as in a loop over `items()`."""
    is_replaced: bool = False
    """Whether the place is inside an object that a handler changes, and the write gives its variable another one."""


def add_guards(to: Translator) -> None:
    """Changes the IR of the threads. Most workflows need no guard."""
    if len(to.threads) == 1:
        return
    flow, before, after = Flow(to), defaultdict[Site, Block](list), defaultdict[Site, Block](list)
    sources = defaultdict[tuple[Site, Path], set[_Source]](set)
    protected = set[tuple[Site, Path, _Source]]()
    for write in flow.writes:
        guarded = sources[write.site, write.path]
        for source, read in (*_sources(write), *_replaced_sources(write, flow)):
            if not _is_contested(source, flow):
                continue
            guarded.add(source)
            is_as_in_python = read.has_yielded and not _is_contested(source, flow, counts_coroutines=False)
            if not is_as_in_python:
                protected.add((write.site, write.path, source))
    watches: dict[_Source, _Watch] = {}
    for (site, path), found in sources.items():
        if any(_augend(site, each) for each in found):  # `order.total += fee(order)` replaces nothing.
            found -= {each for each in found if each.is_indirect}
        for source in sorted(found, key=lambda x: (x.site.number, [part.text for part in x.path], x[2:])):
            if source not in watches:
                watches[source] = _Watch(source, to)
            if is_restart(site.statement):
                _guard_restart(site.statement, watches[source], to)
                continue
            check, report = _guard(site, path, watches[source], to, only_warns=(site, path, source) not in protected)
            before[site] += check
            after[site].append(report)
    for source, watch in watches.items():
        after[source.site] += watch.start()
        for site, parts in flow.changes.items():
            if source.site.thread in _lineage(site.thread) and any(_may_change(each, source) for each in parts):
                before[site] += watch.check()
                after[site] += watch.refresh()
    for site in after:
        index = next(index for index, each in enumerate(site.block) if each is site.statement)
        site.block[index : index + 1] = [*before[site], *_followed(site, after[site])]
    if watches:
        _add_functions(to, has_closed_values=any(each.may_be_closed for each in watches.values()))
    for source, watch in watches.items():
        source.site.thread.body.insert(0, tree.Assign(watch.owner, None))


# Which writes need a guard


def _sources(write: Write) -> Iterator[tuple[_Source, Read]]:
    if any(not each.is_stale and each.path == write.path for each in write.reads):
        return  # It builds on the present value.
    stale = [each for each in write.reads if each.is_stale and each.site.thread in _lineage(write.site.thread)]
    is_copied, last = any(each.aliases & write.aliases for each in stale), write.path[-1]
    for read in stale:
        if not read.aliases and _may_be_same(read.path[-1], last):
            yield _Source(read.site, read.path, False, is_copied), read
        rests = {whole[len(x) :] for x in read.aliases for whole in write.aliases if whole[: len(x)] == x != whole}
        for rest in rests:
            is_any_key = len(rest) == 1 and not ir.is_literal(last.code) and last != WHOLE
            yield _Source(read.site, (*read.path, *rest), True, False, is_any_key), read


def _replaced_sources(write: Write, flow: Flow) -> Iterator[tuple[_Source, Read]]:
    """For `items = process(items)`, where a handler appends to the list that the step has got a copy of."""
    used = [each for each in write.reads if write.path in each.aliases]
    if len(write.path) > 1 or not all(each.is_stale for each in used):
        return
    for read in (each for each in used if each.site.thread in _lineage(write.site.thread)):
        for place in (each for each in flow.changed_by_handlers if each[:1] == write.path):
            yield _Source(read.site, place, is_indirect=False, is_copied=True, is_replaced=True), read


def _may_be_same(one: Part, other: Part) -> bool:
    # Two different names or string keys are different places. A computed key or an index may equal any other.
    is_plain = one.kind == "root" or all(isinstance(each.code, str) for each in (one, other))
    return one == other or (one.kind == other.kind and not is_plain)


def _may_change(changed: Part | None, source: _Source) -> bool:
    if changed is None or (source.is_copied and changed.kind == "item"):
        return source.is_copied or source.path[-1].kind == "item"
    return _may_be_same(changed, source.path[-1])


def _lineage(thread: Thread) -> list[Thread]:
    """The thread and those that wait for it, up to the workflow's body or a handler."""
    return [thread, *([] if thread.is_handler or thread.parent is None else _lineage(thread.parent))]


def _is_contested(source: _Source, flow: Flow, *, counts_coroutines: bool = True) -> bool:
    """Whether code that can run during the reader's step may change the place."""
    readers, last = _lineage(source.site.thread), source.path[-1]
    for site, parts in flow.changes.items():
        writers = _lineage(site.thread)
        for part in (each for each in parts if _may_change(each, source)):
            # `order.state = ship(order)` is meant to replace a state that a handler has set, as it does in Python.
            if writers[-1] is not readers[-1] and not source.is_indirect:
                return True
            for reader in (each for each in readers if counts_coroutines or not each.is_asyncio):
                # Each branch has another item, so two writes under that key never meet.
                is_own_key = part == last and last.code is reader.own_item
                if not is_own_key and any(each in writers for each in reader.rivals):
                    return True
    return False


def _augend(site: Site, source: _Source) -> Variable | None:
    """The temporary with the old value, if the statement only adds something else to that."""
    match site.statement, source.site.statement:
        case tree.Assign(_, tree.InPlaceOp("+" | "-") | tree.BinaryOp("+" | "-") as total), tree.Assign(saved, read):
            if not isinstance(old := total.left, Variable):
                return None
            is_plain = not source.is_indirect and _is_plain_read(read) and old not in walker.walk(total.right)
            # Only the compiler's own temporary may be overwritten. A `.` marks a user's variable in an inlined
            # function.
            is_temporary = old.name.startswith("%") and "." not in old.name
            return old if old is saved and is_plain and is_temporary else None
        case _:
            return None


def _is_plain_read(code: tree.Expression) -> bool:
    if isinstance(code, ir.Sensitivity):
        return isinstance(code.code, tree.Attribute)
    is_lookup = isinstance(code, tree.MethodCall) and code.name == "get"
    return is_lookup or isinstance(code, Variable | tree.Attribute | tree.Item)


# The code of a guard


def _quietly(*statements: tree.Statement) -> ir.Try:
    """A guard evaluates paths that the workflow itself may never reach, and a switch drops its variables."""
    return ir.Try(list(statements), [ir.Handler(["Exception"], None, [])])


def _add_functions(to: Translator, *, has_closed_values: bool) -> None:
    one, other = Variable("one", None), Variable("other", None)
    # Lists compare their items by identity first. NaN is unequal to itself.
    is_nan = [tree.AndOp([tree.IsInstance(each, _NUMBERS), tree.Compare("!=", each, each)]) for each in (one, other)]
    is_unequal = tree.Compare("!=", tree.ListDisplay([one]), tree.ListDisplay([other]))
    differs = tree.AndOp([tree.UnaryOp("not", tree.AndOp(is_nan)), is_unequal])
    # Indexing a defaultdict would add the key.
    item = tree.Choose(tree.IsInstance(one, ["dict"]), ir.method(one, "get", other), tree.Item(one, other))
    functions = to.module.functions
    for id, result in (("%differs", differs), ("%item", item)):
        functions[id] = tree.FunctionDefinition(["one", "other"], [tree.Return(result)])
    if has_closed_values:
        functions["%differs if closed"] = tree.FunctionDefinition(
            ["one", "other"], _first_of(differs, is_unequal, True)
        )
        functions["%copy if open"] = tree.FunctionDefinition(["one"], _first_of(_copied(one), one))


def _first_of(*results: tree.Expression) -> Block:
    """Returns code that returns the first result that does not raise `Unsupported`."""
    *attempts, last = map(tree.Return, results)
    return [*(ir.Try([each], [ir.Handler([Unsupported.__name__], None, [])]) for each in attempts), last]


def _copied(value: tree.Expression) -> tree.Expression:
    return tree.Choose(tree.IsInstance(value, _COLLECTIONS), ir.call("copy.copy", value), value)


def _differs(one: tree.Expression, other: tree.Expression, *, may_be_closed: bool = False) -> tree.Expression:
    return tree.FunctionCall("%differs if closed" if may_be_closed else "%differs", [], {"one": one, "other": other})


def _item(owner: tree.Expression, key: tree.Expression) -> tree.Expression:
    return tree.FunctionCall("%item", [], {"one": owner, "other": key})


def _owner(path: Path) -> tree.Expression:
    """The object that has the place. True stands for the owner of a variable."""
    return code_of(path[:-1]) if len(path) > 1 else True


class _Watch:
    """The variables in which a thread keeps what it has read."""

    def __init__(self, source: _Source, to: Translator) -> None:
        self.source, self._last = source, source.path[-1]
        name, thread = f"%read-{next(to.numbers)}", source.site.thread
        self.owner, self.key, self.seen, self.is_changed = (
            to.bind(Variable(f"{name}-{each}", thread), code_of(source.path))
            for each in ("owner", "key", "seen", "changed")
        )
        self._has_key = self._last.kind == "item" and self._last != WHOLE
        root = self._last.code if self._last.kind == "root" else None
        self.may_be_closed = source.is_replaced or (isinstance(root, Variable) and not is_immutable(root.type))
        """Whether the value may be one that a run cannot look into, such as a URL."""
        self._is_active = tree.Compare("is not", self.owner, None)

    def value(self) -> tree.Expression:
        if self._last.kind == "root":
            return self._last.code
        if self._last == WHOLE:
            return ir.call("copy.copy", self.owner)
        return _item(self.owner, self.key) if self._has_key else self._last.of(self.owner)

    def _note(self) -> tree.Statement:
        value = self.owner if self.source.is_any_key else self.value()
        copied = tree.FunctionCall("%copy if open", [], {"one": value}) if self.may_be_closed else _copied(value)
        return tree.Assign(self.seen, copied if self.source.is_copied or self.source.is_any_key else value)

    def start(self) -> Block:
        key = self._last.code if self._has_key and not self.source.is_any_key else None
        owner = _owner(self.source.path)
        noted = [tree.Assign(self.owner, owner), tree.Assign(self.key, key), tree.Assign(self.is_changed, False)]
        return [ir.Try([*noted, self._note()], [ir.Handler(["Exception"], None, [tree.Assign(self.owner, None)])])]

    def has_changed(self) -> tree.Expression:
        seen = _item(self.seen, self.key) if self.source.is_any_key else self.seen
        # Merely reading a missing key of a defaultdict stores an empty value.
        is_real = tree.OrOp([tree.Compare("is not", seen, None), self.value()]) if self._has_key else True
        differs = _differs(seen, self.value(), may_be_closed=self.may_be_closed)
        return tree.OrOp([self.is_changed, tree.AndOp([differs, is_real])])

    def is_outdated(self) -> tree.Expression:
        return tree.AndOp([self._is_active, self.has_changed()])

    def check(self) -> Block:
        """Runs before a change by the thread itself, and `refresh` after it."""
        changed = ir.If(self.is_outdated(), [tree.Assign(self.is_changed, True)])
        return [] if self.source.is_any_key else [_quietly(changed)]

    def refresh(self) -> Block:
        return [_quietly(ir.If(self._is_active, [self._note()]))]

    def is_at(self, path: Path) -> tree.Expression:
        if self.source.is_replaced:
            return self._is_active
        is_owner = tree.AndOp([self._is_active, tree.Compare("is", self.owner, _owner(path))])
        if not self._has_key or path[-1] == WHOLE:
            return is_owner
        key = tree.Let(self.key, path[-1].code) if self.source.is_any_key else self.key
        return tree.AndOp([is_owner, tree.Compare("==", key, path[-1].code)])


def _guard(site: Site, path: Path, watch: _Watch, to: Translator, *, only_warns: bool) -> tuple[Block, ir.If]:
    """Returns the code before the write, which detects a lost update, and the code after it, which reports that."""
    name = f"%write-{next(to.numbers)}"
    is_lost, present = (to.bind(Variable(f"{name}-{each}", site.thread), watch.seen) for each in ("lost", "present"))
    found: Block = [tree.Assign(present, watch.value()), tree.Assign(is_lost, True)]
    is_overwritten = tree.AndOp([watch.is_at(path), watch.has_changed()])
    before: Block = [tree.Assign(is_lost, False), _quietly(ir.If(is_overwritten, found))]
    report = _report(path[-1], to, only_warns=only_warns)
    if watch.source.is_replaced:
        variable, old = code_of(path), to.bind(Variable(f"{name}-old", site.thread), code_of(path))
        is_other = tree.Compare("is not", variable, old)
        before.append(ir.If(is_lost, [tree.Assign(old, variable)]))
        return before, ir.If(tree.AndOp([is_lost, is_other]), [report], is_guard=True)
    if not only_warns and (augend := _augend(site, watch.source)) is not None:
        is_as_read = tree.OrOp([tree.Compare("is", watch.seen, None), tree.Compare("==", augend, watch.seen)])
        is_untouched = tree.AndOp([tree.UnaryOp("not", watch.is_changed), is_as_read])
        is_number = tree.IsInstance(present, _NUMBERS)
        # Inside the `try`, the engine would take this for the augend's first assignment, and a move would drop it.
        rebased: Block = [tree.Assign(augend, present), tree.Assign(is_lost, False)]
        before.append(ir.If(tree.AndOp([is_lost, is_number, is_untouched]), rebased))
    if not only_warns and not watch.source.is_indirect:
        # Raising first keeps the update, which matters if only the handler of a request fails.
        before.append(ir.If(is_lost, [report], is_guard=True))
        # No run gets to the report after the write, but the digests of stored versions include it.
        report = _report(path[-1], to, only_warns=len(path) == 1)
    # Two branches that write the same text or flag lose nothing. Two equal sums or lists do.
    is_no_flag = tree.UnaryOp("not", tree.IsInstance(present, ["bool"]))
    accumulates = tree.AndOp([tree.IsInstance(present, [*_NUMBERS, *_COLLECTIONS]), is_no_flag])
    matters = tree.OrOp([accumulates, _differs(present, watch.value())]) if watch.source.is_indirect else True
    return before, ir.If(tree.AndOp([is_lost, matters]), [report])


def _guard_restart(exit: ir.Step, watch: _Watch, to: Translator) -> None:
    """The EXIT evaluates its arguments when the running handlers have finished, so the check is part of the first."""
    text, is_lost = Variable("text", None), Variable("is_lost", None)
    error = tree.RaiseError(tree.NewException(to.module.class_id(Unsupported), [text]))
    to.module.functions["%require"] = tree.FunctionDefinition(["is_lost", "text"], [ir.If(is_lost, [error])])
    message = _LOST_BY_RESTART.format(_place_of(watch.source.path[0]))
    check = tree.FunctionCall("%require", [], {"is_lost": watch.is_outdated(), "text": message})
    exit.arguments[0] = replace(exit.arguments[0], code=ir.last_of(check, exit.arguments[0].code))


def _report(written: Part, to: Translator, *, only_warns: bool) -> tree.Statement:
    message = _LOST.format(_place_of(written))
    if only_warns:
        return tree.WriteLog(logging.WARNING, message)
    return tree.RaiseError(tree.NewException(to.module.class_id(Unsupported), [message]))


def _place_of(part: Part) -> str:
    if part.kind == "root" and isinstance(part.code, Variable):
        return repr(part.code.name.rpartition(".")[2])
    return f".{part.code}" if part.kind == "attribute" else "this item"


def _followed(site: Site, after: Block) -> Block:
    """The statement, with `after` between its own expressions and its step or its blocks."""
    statement, result = site.statement, Variable(f"%guarded-{site.number}", site.thread)
    match statement:
        case ir.If():
            test, statement.test = statement.test, result
            return [tree.Assign(result, ir.call("bool", test)), *after, statement]
        case ir.While() | ir.For():
            statement.body[:0] = after
            return [statement]
        case ir.Step() | tree.RaiseError():
            return [*after, statement]
        case _:
            return [statement, *after]
