"""Admits, runs and answers the commands and queries of callers."""

from collections.abc import Callable, Iterator
from functools import partial

from google.protobuf.message import Message

from konik.statemachine import dedup, limits, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.entry import Accepted, Command, Effect, Result, TransactionOutput, ok, rejected
from konik.statemachine.execution import short_results
from konik.statemachine.execution.deliveries import Deliveries
from konik.statemachine.execution.transactions import EntryProgress, Transactions
from konik.statemachine.queries.merging import merges
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.registry import SURVEYS, Method, MethodKind, StoredAnswer
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.runs import entrances, final_values, ownership
from konik.statemachine.security import access, audit, identity, narrowing
from konik.statemachine.security.subject import name_of
from konik.statemachine.topology import routes, routing
from konik.statemachine.version.requests import Requests
from konik.statemachine.yielding import yield_after

Shortcut = Callable[[EntryProgress, Context, Command, Message], bytes | StoredAnswer | None]
"""Runs an admitted command in place of its method, or returns None."""


class CallRunner:
    def __init__(self, transactions: Transactions, deliveries: Deliveries, shortcut: Shortcut) -> None:
        self._shortcut = shortcut
        self._transactions = transactions
        self._deliveries = deliveries
        self._audited = audit.audited(transactions.release.methods)
        self._internal = {
            name for name, each in transactions.release.methods.items() if each.kind is MethodKind.INTERNAL
        }
        self._answer_tables = {
            name: table
            for name, method in transactions.release.methods.items()
            if (table := method.traits.answers_with)
        }
        self._read = Requests(transactions.release.fields).read

    def admit(
        self, method: str, tenant: str, principal: str, request: bytes | None, *, checks_slot: bool
    ) -> Message | None:
        """Checks the slot before the permission, because only the slot's owner knows the name of the subject.

        Every partition answers a survey, so a command that has one checks its own slot. Returns the request if it was
        parsed for the slot. This runs for every command on every replica, so it uses the cached table.
        """
        registered, view, parsed = self._method(method), self._transactions.view, None
        if (
            checks_slot
            and (table := self._transactions.plans.routing(view)) is not routing.SINGLE
            and method not in SURVEYS
        ):
            parsed = self._read(registered, request or b"", view)
            route = routes.RULES[method](tenant, parsed)
            if route and route.reach is routes.Reach.SLOT and table.owner(route.slot) != routing.own_number(view):
                if not (route.is_tentative and version.DECLARED_EVENTS.is_active(view)):
                    routing.require_slot(view, route.slot)
        name = (
            None
            if request is None or registered.traits.filters_names
            else lambda: name_of(view, tenant, registered, self._read(registered, request, view))
        )
        if registered.permission is None:  # Every other method needs an ACL, and a guest has none.
            access.require_kind_of_caller(principal, is_guest=registered.traits.for_guests)
        alternatives = registered.traits.alternatives
        if registered.kind is MethodKind.QUERY:
            alternatives += access.query_alternatives(registered.permission)
        is_webhook = registered.traits.admits_webhook and identity.unpack(principal).is_webhook
        access.authorise(view, tenant, principal, None if is_webhook else registered.permission, name, alternatives)
        return parsed

    def narrowed(self, method: str, tenant: str, principal: str, request: bytes) -> str:
        registered, view = self._method(method), self._transactions.view
        caller = identity.unpack(principal)
        if not version.PEOPLE.is_active(view):
            return caller.name
        if not caller.groups:
            return principal
        return narrowing.narrowed(view, tenant, caller, registered, self._read(registered, request, view)).pack()

    def query(self, method: str, request: bytes, reader: Reader, *, share: bool) -> Result:
        """Answers a query that is admitted. Raises Rejection or WorkExceeded."""
        registered = self._method(method)
        parsed = self._read(registered, request, self._transactions.view)
        if share:
            return ok(merges.share_of(registered, parsed, reader, self._transactions.view).SerializeToString())
        if registered.traits.may_pause:
            reader.work_max = limits.WORK_PER_PAUSING_QUERY_MAX
        run = registered.run if registered.kind is MethodKind.QUERY else SURVEYS[method]
        answer = run(reader, parsed)
        if answer is None:
            return ok()
        return ok(self._stored(answer) if isinstance(answer, StoredAnswer) else answer.SerializeToString())

    def run(self, progress: EntryProgress, command: Command, results: dedup.Results) -> Iterator[TransactionOutput]:
        if (known := results.recall(command)) is not None:
            if isinstance(known, dedup.ShortResult):
                known = self._restored(progress, command, known)
            yield TransactionOutput(command.id, known, ())
            return
        if command.method in self._internal:
            results.flush()
        context = self._transactions.context(progress, command.tenant, command.principal)
        effects: tuple[Effect, ...] = ()
        try:
            answer = self._transactions.run(progress, context, partial(self._execute, progress), command)
            effects = tuple(context.effects)
            # The messages may delete the answer's object, as when a run drops its old steps.
            earlier = None if isinstance(answer, bytes) else self._transactions.view.get(answer.key)
            if context.sent:
                if effects:
                    yield TransactionOutput(None, None, effects)
                    effects = ()
                yield from self._deliveries.deliver(progress, context)
            result = ok(answer if isinstance(answer, bytes) else self._answer(progress, command, answer, earlier))
            if command.method in self._audited:
                done = Accepted(progress.index, progress.transactions, progress.time_ms, command, result.body)
                effects = (*effects, done)
        except Rejection as rejection:
            result = rejected(rejection)
        results.remember(command, self._to_store(progress, command, result))
        yield TransactionOutput(command.id, result, effects)

    def _to_store(self, progress: EntryProgress, command: Command, result: Result) -> Result:
        table = self._answer_tables.get(command.method)
        if table is None or not short_results.is_large(result):
            return result
        context = self._transactions.context(progress, command.tenant, command.principal)
        return short_results.shortened(context, table, result)

    def _restored(self, progress: EntryProgress, command: Command, short: dedup.ShortResult) -> Result:
        """The command has succeeded, so the only refusal is the one that sends it on to its partition after a split."""

        def restore(context: Context, command: Command) -> Result:
            self.admit(command.method, command.tenant, command.principal, command.request, checks_slot=True)
            return short_results.restored(context, self._answer_tables[command.method], short)

        context = self._transactions.context(progress, command.tenant, command.principal)
        try:
            return self._transactions.run(progress, context, restore, command)
        except Rejection as rejection:
            refusal = rejected(rejection)
            return ok(short.body) if routing.refused_slot(refusal) is None else refusal

    def _execute(self, progress: EntryProgress, context: Context, command: Command) -> bytes | StoredAnswer:
        method, context.command = self._method(command.method), command
        request = None
        if method.kind is not MethodKind.INTERNAL:
            request = self.admit(command.method, command.tenant, command.principal, command.request, checks_slot=True)
        if request is None:
            request = self._read(method, command.request, self._transactions.view)
        if (answered := self._shortcut(progress, context, command, request)) is not None:
            return answered
        yield_after(len(command.request))
        if entrances.may_need_check(command.request):
            ownership.require_own_objects(context, request)
            final_values.require_trusted(context, request)
        yield_after(len(command.request))
        answer = method.run(context, request)
        return answer if isinstance(answer, StoredAnswer) else answer.SerializeToString(deterministic=True)

    def _answer(self, progress: EntryProgress, command: Command, answer: StoredAnswer, earlier: bytes | None) -> bytes:
        try:
            return self._stored(answer, earlier)
        except AssertionError as error:
            raise self._transactions.internal_error(progress, command, error) from error

    def _stored(self, answer: StoredAnswer, earlier: bytes | None = None) -> bytes:
        found = self._transactions.view.get(answer.key) or earlier
        if found is None:
            raise AssertionError(f"the answer to a command is missing from the state: {answer.key!r}")
        shown: bytes = visible(answer.table.parse(found)).SerializeToString(deterministic=True)
        return shown + answer.additions

    def _method(self, name: str) -> Method:
        registered = self._transactions.release.methods.get(name)
        # A method of a newer version stays unknown until every replica can apply it.
        if registered is None or (registered.since and not registered.since.is_active(self._transactions.view)):
            raise Rejection(Code.UNIMPLEMENTED, f"{name} is not implemented by this server yet")
        return registered
