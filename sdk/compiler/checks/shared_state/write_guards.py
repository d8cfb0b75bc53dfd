"""Adds run-time checks for a write that would lose the update of another branch or of a handler.

The thread notes the object and the value that it reads. Before it writes to the same place, it looks whether the value
has changed, apart from its own changes. If so, a number is added to the present value, and any other write raises.
For a plain variable it logs a warning instead, because replacing a handler's value is often intended.

    total = cart.total + fee()      seen = cart.total; total = seen + fee()
    cart.total = total              is_lost = cart.total != seen; cart.total = total
                                    if is_lost: raise Unsupported

It also only logs for coroutines across an `await` that can suspend, because Python loses that update too.

A lost write to a variable that a handler assigns is only logged, too.
"""

import logging
from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.shared_state.stale_writes import WHOLE, Flow, Part, Path, Read, Site, Write, code_of
from konik.sdk.compiler.ir import Block, Thread, Variable
from konik.sdk.compiler.translation.asyncio_objects import Unsupported
from konik.sdk.compiler.translation.translator import Translator

_LOST = (
    "another branch or a handler has changed {} since this code read it before a step, so this write loses that "
    "update. Assign the step's result to a name first, and read the value after the step"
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


def add_guards(to: Translator) -> None:
    """Changes the IR of the threads. Most workflows need no guard."""
    if len(to.threads) == 1:
        return
    flow, before, after = Flow(to), defaultdict[Site, Block](list), defaultdict[Site, Block](list)
    sources = defaultdict[tuple[Site, Path], set[_Source]](set)
    protected = set[tuple[Site, Path, _Source]]()
    for write in flow.writes:
        guarded = sources[write.site, write.path]
        for source, read in _sources(write):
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
        _add_functions(to)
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


def _add_functions(to: Translator) -> None:
    one, other = Variable("one", None), Variable("other", None)
    # Lists compare their items by identity first. NaN is unequal to itself.
    is_nan = [tree.AndOp([tree.IsInstance(each, _NUMBERS), tree.Compare("!=", each, each)]) for each in (one, other)]
    is_unequal = tree.Compare("!=", tree.ListDisplay([one]), tree.ListDisplay([other]))
    differs = tree.AndOp([tree.UnaryOp("not", tree.AndOp(is_nan)), is_unequal])
    # Indexing a defaultdict would add the key.
    item = tree.Choose(tree.IsInstance(one, ["dict"]), ir.method(one, "get", other), tree.Item(one, other))
    for id, result in (("%differs", differs), ("%item", item)):
        to.module.functions[id] = tree.FunctionDefinition(["one", "other"], [tree.Return(result)])


def _differs(one: tree.Expression, other: tree.Expression) -> tree.Expression:
    return tree.FunctionCall("%differs", [], {"one": one, "other": other})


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
        self._is_active = tree.Compare("is not", self.owner, None)

    def value(self) -> tree.Expression:
        if self._last.kind == "root":
            return self._last.code
        if self._last == WHOLE:
            return ir.call("copy.copy", self.owner)
        return _item(self.owner, self.key) if self._has_key else self._last.of(self.owner)

    def _note(self) -> tree.Statement:
        value = self.owner if self.source.is_any_key else self.value()
        copied = tree.Choose(tree.IsInstance(value, _COLLECTIONS), ir.call("copy.copy", value), value)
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
        return tree.OrOp([self.is_changed, tree.AndOp([_differs(seen, self.value()), is_real])])

    def check(self) -> Block:
        """Runs before a change by the thread itself, and `refresh` after it."""
        changed = ir.If(tree.AndOp([self._is_active, self.has_changed()]), [tree.Assign(self.is_changed, True)])
        return [] if self.source.is_any_key else [_quietly(changed)]

    def refresh(self) -> Block:
        return [_quietly(ir.If(self._is_active, [self._note()]))]

    def is_at(self, path: Path) -> tree.Expression:
        is_owner = tree.AndOp([self._is_active, tree.Compare("is", self.owner, _owner(path))])
        if not self._has_key or path[-1] == WHOLE:
            return is_owner
        key = tree.Let(self.key, path[-1].code) if self.source.is_any_key else self.key
        return tree.AndOp([is_owner, tree.Compare("==", key, path[-1].code)])


def _guard(site: Site, path: Path, watch: _Watch, to: Translator, *, only_warns: bool) -> tuple[Block, tree.Statement]:
    """Returns the code before the write, which detects a lost update, and the code after it, which reports that."""
    name = f"%write-{next(to.numbers)}"
    is_lost, present = (to.bind(Variable(f"{name}-{each}", site.thread), watch.seen) for each in ("lost", "present"))
    found: Block = [tree.Assign(present, watch.value()), tree.Assign(is_lost, True)]
    is_overwritten = tree.AndOp([watch.is_at(path), watch.has_changed()])
    before: Block = [tree.Assign(is_lost, False), _quietly(ir.If(is_overwritten, found))]
    if not only_warns and (augend := _augend(site, watch.source)) is not None:
        is_as_read = tree.OrOp([tree.Compare("is", watch.seen, None), tree.Compare("==", augend, watch.seen)])
        is_untouched = tree.AndOp([tree.UnaryOp("not", watch.is_changed), is_as_read])
        is_number = tree.IsInstance(present, _NUMBERS)
        # Inside the `try`, the engine would take this for the augend's first assignment, and a move would drop it.
        rebased: Block = [tree.Assign(augend, present), tree.Assign(is_lost, False)]
        before.append(ir.If(tree.AndOp([is_lost, is_number, is_untouched]), rebased))
    # Two branches that write the same text or flag lose nothing. Two equal sums or lists do.
    is_no_flag = tree.UnaryOp("not", tree.IsInstance(present, ["bool"]))
    accumulates = tree.AndOp([tree.IsInstance(present, [*_NUMBERS, *_COLLECTIONS]), is_no_flag])
    matters = tree.OrOp([accumulates, _differs(present, watch.value())]) if watch.source.is_indirect else True
    return before, ir.If(tree.AndOp([is_lost, matters]), [_report(path[-1], to, only_warns=only_warns)])


def _report(written: Part, to: Translator, *, only_warns: bool) -> tree.Statement:
    if written.kind == "root" and isinstance(written.code, Variable):
        return tree.WriteLog(logging.WARNING, _LOST.format(repr(written.code.name)))
    place = f".{written.code}" if written.kind == "attribute" else "this item"
    if only_warns:
        return tree.WriteLog(logging.WARNING, _LOST.format(place))
    return tree.RaiseError(tree.NewException(to.module.class_id(Unsupported), [_LOST.format(place)]))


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
