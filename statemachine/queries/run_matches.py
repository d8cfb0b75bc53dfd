"""FindRuns, which searches the ids, indexed inputs and searchable variables of all WfSpecs at once.

It merges a skip scan of the table of runs with one of each indexed field, and of each WfSpec's later words. Its cost
therefore depends on the number of fields and on the size of the page. A match has the same sort key in every partition:
its rank, its value unless that equals the text, its time and id in reverse order, and a digest of its field.

Words in another order come last, newest first. Their candidates are the entries of the rarest typed word, and the
latest objects whose words are not all indexed. Reading the latter in vain has a limit, which their WfSpecs share
equally, unless the search names one.

Beyond about 2,000 fields with matches, or 1,500 matching ids that the caller may not read, the answer is incomplete.
Values that share their first 45 bytes are read one by one, after the exact spelling.
"""

import heapq
from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from hashlib import blake2b
from itertools import chain, islice
from math import inf
from typing import Final, NamedTuple

from konik.api.pb.ids_pb2 import VariableId, WfRunId
from konik.api.pb.overview_pb2 import FindRunsRequest, RunMatch, RunMatchList
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes, word_entries
from konik.statemachine.indexing.index_keys import bounded_text, version
from konik.statemachine.limits.names import TASK_OPTIONS, is_task_name
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.queries.overview import summary
from konik.statemachine.queries.shared import indexed_texts
from konik.statemachine.queries.shared.indexed_texts import IndexedText
from konik.statemachine.queries.shared.lookups import require_version
from konik.statemachine.queries.shared.overlaps import Overlaps
from konik.statemachine.queries.shared.pagination import Pair, ShareReader, everything, fill, limit_of
from konik.statemachine.queries.shared.skip_scans import AFTER, is_whole, matching, spellings
from konik.statemachine.queries.shared.typed_text import TypedText, folded
from konik.statemachine.registry import Traits, query
from konik.statemachine.rejection import invalid
from konik.statemachine.runs.indexed_inputs import shortened
from konik.statemachine.security import carriers
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key
from konik.statemachine.values.text import input_texts
from konik.statemachine.values.text.render import index_text
from konik.statemachine.values.work import WorkExceeded
from konik.statemachine.version import index_backfill

_EQUAL_ID: Final = b"1"
_EQUAL_VALUE: Final = b"2"
_LONGER_VALUE: Final = b"3"
_LONGER_CHILD_ID: Final = b"4"
_LONGER_ID: Final = b"5"
_ANY_ORDER: Final = b"6"

_WORDS: Final = {
    RunMatch.INPUT: indexes.INPUT_WORDS,
    RunMatch.VARIABLE: indexes.VARIABLE_WORDS,
    RunMatch.ID: indexes.CHILD_IDS,
}
_READ: Final = (ACL_WORKFLOW, READ)
_REVERSED: Final = bytes(reversed(range(256)))
_TIME_BYTES, _VERSION_BYTES = len(keys.long(0)), len(version(0, 0))

_TOO_MANY: Final = "There were too many candidates. Give more text, or choose a workflow."
_LONG_TEXTS: Final = "Long texts of older runs were searched only by their start."
_LARGE_TEXTS: Final = "Some long texts were searched only by their start. Choose their workflow to search all of them."
_UPGRADING: Final = "Later words and the ids of children are still being indexed after an upgrade."

_Match = tuple[bytes, RunMatch | None]
"""A sort key, with None for a candidate that does not match."""


@query("FindRuns", FindRunsRequest, (ACL_WORKFLOW, READ), traits=Traits(filters_names=True))
def find_runs(reader: Reader, request: FindRunsRequest) -> RunMatchList:
    """Raises INVALID_ARGUMENT for a blank text or an unknown WfSpec, and PERMISSION_DENIED for an unreadable one."""
    if not folded(request.text):
        raise invalid("the text to find has no letter or digit; give the start of a name, an address or an id")
    if reader.last_first:
        raise invalid("FindRuns cannot be reversed; use the default order")
    if request.wf_spec_name:
        reader.require((ACL_WORKFLOW, READ), request.wf_spec_name)
        if not is_task_name(request.wf_spec_name):  # A task need not have a WfSpec.
            require_version(reader, request.wf_spec_name, None, None)
    request.limit = min(limit_of(request), limits.RUNS_LISTED_MAX)
    search = _Search(reader, request)
    if not search.is_indexed():
        search.skip(_UPGRADING)
    if not request.bookmark:
        search.page.unsearched.extend(islice(_unsearched(reader, request), limits.UNSEARCHED_LISTED_MAX))
    return fill(reader, request, search.page, everything(search.prefix), scan=search.scan, pick=lambda row: row or None)


def _unsearched(reader: Reader, request: FindRunsRequest) -> Iterator[str]:
    """Yields the inputs of the readable workflows and jobs that their latest versions do not index."""
    prefix, start = keys.WF_SPEC + keys.text(reader.tenant), keys.text_prefix(request.wf_spec_name)
    loaded_bytes = reader.loaded_bytes
    for _ in range(1 if request.wf_spec_name else limits.UNSEARCHED_LISTED_MAX):
        if (found := reader.first(prefix + start, keys.after(prefix))) is None:
            break
        start = keys.after(found[0][len(prefix) : keys.end_of_text(found[0], len(prefix))])
        plan = reader.plan(found[0])
        if plan is not None and request.wf_spec_name in ("", plan.name) and reader.allows(_READ, plan.name):
            yield from (f"{plan.name}: {path}" for path in _unindexed(plan))
        reader.loaded_bytes = loaded_bytes  # The page has its own allowance.


def _unindexed(plan: Plan) -> list[str]:
    if not plan.is_task:
        return list(plan.spec.input_index.unindexed)
    indexed = {*plan.indexed_arguments, *(input_texts.variable_of(each.path) for each in plan.spec.job.searchable)}
    return [name for name in plan.entrypoint.variables if name not in indexed and name != TASK_OPTIONS]


class _IndexedField(NamedTuple):
    """An input or a variable of one WfSpec. `prefix` is that of its index entries, and ends in `wf_spec` and `name`.

    Without a name, it stands for the later words of all inputs or variables, or for the own ids of children.
    """

    source: RunMatch.Source
    prefix: bytes
    wf_spec: bytes
    name: bytes

    @property
    def has_versions(self) -> bool:
        """Whether a version follows the value in its keys."""
        return self.source == RunMatch.VARIABLE and bool(self.name)


class _Entry(NamedTuple):
    """An index entry. `part` is the value as its key has it, and `id` is a serialised WfRunId or VariableId."""

    sort_key: bytes
    field: _IndexedField
    part: bytes
    id: bytes


class _Candidate(NamedTuple):
    """The inputs of a run, or a variable, which may have the typed words in any order."""

    sort_key: bytes
    source: RunMatch.Source
    id: bytes


class _Exhausted(Exception):
    """The page has reached its limit of work."""


class _TextAllowance:
    """The work that a page may still spend on the long texts of one WfSpec."""

    def __init__(self, units: float = inf) -> None:
        self.units = units

    def spend(self, units: int) -> None:
        self.units -= units
        if self.units < 0:
            raise WorkExceeded


class _Search:
    """One page of a search. Its sort keys become bookmarks, so they must come from runs that the caller may read."""

    def __init__(self, reader: Reader, request: FindRunsRequest) -> None:
        self._reader, self._wf_spec = reader, request.wf_spec_name
        self._text = request.text.strip()
        self._typed = TypedText(request.text)
        self._wanted = self._typed.phrase
        self._reads_all = not self._wf_spec and reader.allows((ACL_WORKFLOW, READ), "")
        self._seeks, self._sought, self._found = 0, b"", (b"", b"")
        self.page = RunMatchList()
        self.prefix = b"?" + _digest(self._text.encode())
        self._start = request.bookmark[len(self.prefix) :]

    def is_indexed(self) -> bool:
        """Whether the backfills have finished. That of variables takes longest, and most tenants have none."""
        reader = self._reader
        variables = indexes.all_variables(reader.tenant)
        unfinished = {index for index in _WORDS.values() if not index_backfill.is_complete(reader, index)}
        if unfinished == {indexes.VARIABLE_WORDS}:
            return reader.first(variables, keys.after(variables)) is None
        return not unfinished

    def skip(self, reason: str) -> None:
        """Marks the page as incomplete."""
        self.page.incomplete = True
        if reason not in self.page.reasons:
            self.page.reasons.append(reason)

    def scan(self, start: bytes, stop: bytes) -> Iterator[Pair]:
        """Yields each serialised RunMatch with its sort key. It is empty for a candidate that does not match."""
        key = None
        try:
            for key, match in chain(self._ids(_EQUAL_ID), self._values(), self._ids(_LONGER_ID), self._any_order()):
                yield self.prefix + key, b"" if match is None else match.SerializeToString()
        except _Exhausted:
            if key is None:
                self.skip(_TOO_MANY)
            else:
                page = self._reader.share if isinstance(self._reader, ShareReader) else self.page
                page.bookmark = self.prefix + key + b"\0"

    def _ids(self, rank: bytes) -> Iterator[_Match]:
        table = keys.WF_RUN + keys.text(self._reader.tenant)
        for part in self._parts(table, rank, keys.rare_text(self._text)):
            if rank + part < self._start:
                continue
            self._spend(limits.FIND_SEEKS_PER_RUN)
            wf_run = self._reader.load(WF_RUNS, table + part + keys.PART_WF_RUN)  # An id can have only events.
            if wf_run is not None and self._covers(wf_run.wf_spec_id.name):
                yield rank + part, self._id_match(wf_run, keys.wf_run_text(wf_run.id))

    def _values(self) -> Iterator[_Match]:
        scans, verbatim = [], _indexed(self._text)
        for field in self._fields if self._start < _LONGER_ID else ():
            if self._seeks > limits.FIND_SEEKS_MAX * 3 // 4:  # The rest is left for reading the matches.
                self.skip(_TOO_MANY)
                break
            entries = self._entries(field, verbatim)
            if first := next(entries, None):
                scans.append(chain([first], entries))
        for entry in heapq.merge(*scans):
            wf_run = self._covered_run(entry.field.source, entry.id)
            yield entry.sort_key, None if wf_run is None else self._entry_match(wf_run, entry)

    def _any_order(self) -> Iterator[_Match]:
        likely = set(self._with_all_words())
        unindexed = self._with_more_words()
        wf_specs = set(unindexed.values())
        units = limits.FIND_LONG_TEXTS_WORK_MAX / max(1, len(wf_specs))
        allowances = {wf_spec: _TextAllowance(units) for wf_spec in wf_specs}
        for candidate in sorted(likely | unindexed.keys()):
            if candidate.sort_key < self._start:
                continue
            self._spend(limits.FIND_SEEKS_PER_RUN)
            if candidate in likely or self._wf_spec:
                yield candidate.sort_key, self._candidate_match(candidate, _TextAllowance())
            elif (match := self._match_within(candidate, allowances[unindexed[candidate]])) is not None:
                yield candidate.sort_key, match

    def _match_within(self, candidate: _Candidate, allowance: _TextAllowance) -> RunMatch | None:
        """A match counts towards the size of the page. Anything else counts only towards the allowance."""
        units = allowance.units
        loaded_bytes = self._reader.loaded_bytes
        try:
            allowance.spend(0)
            if (match := self._candidate_match(candidate, allowance)) is not None:
                allowance.units = units
                return match
        except WorkExceeded:
            self.skip(_LARGE_TEXTS)
        self._reader.loaded_bytes = loaded_bytes
        return None

    def _with_all_words(self) -> Iterator[_Candidate]:
        if self._typed.words == [self._wanted]:
            return
        groups = defaultdict[tuple[int, bytes], list[_IndexedField]](list)
        for field in self._fields:
            if field.source != RunMatch.ID:
                groups[field.source, field.wf_spec].append(field)
        words = sorted(self._typed.words, key=len, reverse=True)[: limits.FIND_WORDS_MAX]
        overlaps = Overlaps(limits.FIND_ENTRIES_MAX)
        for fields in groups.values():
            for suffix, id in overlaps.candidates([self._with_word(fields, word) for word in words]):
                yield _candidate(fields[0].source, suffix, id)
        if not overlaps.is_complete:
            self.skip(_TOO_MANY)

    def _with_word(self, fields: Sequence[_IndexedField], word: str) -> Iterator[Pair]:
        """Yields the end of the key, which all entries of an object share, and the id."""
        for field in fields:
            offset = len(field.prefix)
            skipped = _VERSION_BYTES if field.has_versions else 0
            for spelling in spellings(self._seek, field.prefix, word):
                for key, id in self._reader.scan(field.prefix + spelling, field.prefix + spelling + AFTER):
                    yield key[keys.end_of_text(key, offset) + skipped :], id

    def _with_more_words(self) -> dict[_Candidate, bytes]:
        """Returns the latest objects whose words are not all indexed, each with its WfSpec."""

        def newest_first(field: _IndexedField) -> Iterator[tuple[_Candidate, bytes]]:
            group = field.prefix + keys.text(word_entries.MORE_WORDS)
            for suffix, id in self._back(group, group + AFTER):
                yield _candidate(field.source, suffix, id), field.wf_spec

        fields = [field for field in self._fields if not field.name and field.source != RunMatch.ID]
        latest = list(islice(heapq.merge(*map(newest_first, fields)), limits.FIND_LONG_TEXTS_MAX + 1))
        if len(latest) > limits.FIND_LONG_TEXTS_MAX:
            self.skip(_LONG_TEXTS)
        return dict(latest[: limits.FIND_LONG_TEXTS_MAX])

    @cached_property
    def _fields(self) -> list[_IndexedField]:
        """The fields that have index entries, including those of old and deleted versions."""
        tenant = self._reader.tenant
        named = {RunMatch.INPUT: indexes.all_inputs(tenant), RunMatch.VARIABLE: indexes.all_variables(tenant)}
        kinds = [self._fields_in(index, source, is_named=True) for source, index in named.items()]
        kinds += [self._fields_in(indexes.all_words(tenant, index), source) for source, index in _WORDS.items()]
        fields = list(islice(chain(*kinds), limits.FIND_SEEKS_MAX // 4 + 1))
        if len(fields) > limits.FIND_SEEKS_MAX // 4:
            self.skip(_TOO_MANY)
        return fields

    def _fields_in(self, index: bytes, source: RunMatch.Source, *, is_named: bool = False) -> Iterator[_IndexedField]:
        start = covered = b""
        while (found := self._seek(index, start)) is not None:
            wf_spec, name = (text + b"\0" for text in found[0][len(index) :].split(b"\0", 2)[:2])
            name = name if is_named else b""
            if self._reads_all or wf_spec == covered or self._covers(self._name_of(wf_spec, source, found[1])):
                yield _IndexedField(source, index + wf_spec + name, wf_spec, name)
                start, covered = wf_spec + name + AFTER, wf_spec
            else:
                start = wf_spec + AFTER

    def _entries(self, field: _IndexedField, verbatim: bytes) -> Iterator[_Entry]:
        """Yields a field's candidates in the order of their sort keys."""
        if (first := next(matching(self._seek, field.prefix, self._wanted), None)) is None:
            return
        equal = self._parts(field.prefix, _EQUAL_VALUE, verbatim, first)
        yield from heapq.merge(*(self._of_value(field, part, _EQUAL_VALUE) for part in equal))
        rank = _LONGER_CHILD_ID if field.source == RunMatch.ID else _LONGER_VALUE
        for part in self._parts(field.prefix, rank, verbatim, first):
            yield from self._of_value(field, part, rank + part)

    def _parts(self, prefix: bytes, rank: bytes, verbatim: bytes, first: bytes = b"") -> Iterator[bytes]:
        """Yields the strings of a rank, in order. A long one counts as equal only if it is `verbatim`, the text."""
        if rank < self._start[:1]:
            return
        if rank in (_EQUAL_ID, _EQUAL_VALUE):
            equal = list(matching(self._seek, prefix, self._wanted, first, equal=True))
            yield from equal if is_whole(verbatim) else sorted([*equal, verbatim])
            return
        start = _string_in(self._start[1:]) if self._start.startswith(rank) else first
        for part in matching(self._seek, prefix, self._wanted, start):
            if part != verbatim and not (is_whole(part) and folded(part.decode()) == self._wanted):
                yield part

    def _of_value(self, field: _IndexedField, part: bytes, head: bytes) -> Iterator[_Entry]:
        """Returns the entries of one value, newest first. Their sort keys start with `head`."""
        prefix = field.prefix + part
        if not field.has_versions:
            return self._of_group(field, part, head, prefix)
        versions, start = [], b""
        while (found := self._seek(prefix, start)) is not None:
            number = found[0][len(prefix) :][:_VERSION_BYTES]
            versions.append(self._of_group(field, part, head, prefix + number))
            start = number + AFTER
        return iter(heapq.merge(*versions))

    def _of_group(self, field: _IndexedField, part: bytes, head: bytes, group: bytes) -> Iterator[_Entry]:
        stop, digest = group + AFTER, _digest(field.prefix + part)
        if self._start.startswith(head):
            last = self._start[len(head) :].translate(_REVERSED)
            stop = group + last[:_TIME_BYTES] + _string_in(last[_TIME_BYTES:]) + b"\1"
        for suffix, id in self._back(group, stop):
            if (sort_key := head + suffix.translate(_REVERSED) + digest) >= self._start:
                yield _Entry(sort_key, field, part, id)

    def _back(self, group: bytes, stop: bytes) -> Iterator[Pair]:
        """Yields the group's entries before `stop` in reverse order, without the group's prefix."""
        # Each entry is a scan of its own, because the merge would otherwise keep thousands of cursors open.
        while (found := next(self._reader.scan_back(group, stop), None)) is not None:
            self._spend(1)
            stop, id = found
            yield stop[len(group) :], id

    def _entry_match(self, wf_run: WfRun, entry: _Entry) -> RunMatch | None:
        source = entry.field.source
        name = keys.shown(entry.field.name)
        if source == RunMatch.ID:
            return self._id_match(wf_run, wf_run.id.id)
        if name and input_texts.WORD not in name and is_whole(entry.part):
            return self._match(wf_run, source, name, keys.shown(entry.part))
        texts = self._texts(wf_run, source, entry.id, _TextAllowance())
        if name:
            texts = [text for text in texts if bounded_text(text.name) == entry.field.name]
            texts = [text for text in texts if bounded_text(text.text, keys.rare_text) == entry.part]
        else:
            texts.sort(key=lambda text: folded(text.value).startswith(self._wanted))  # That has its own entry.
        is_verbatim = bool(name) and entry.part == _indexed(self._text)
        found = next((text for text in texts if is_verbatim or self._typed.is_phrase_in(text.value)), None)
        return None if found is None else self._match(wf_run, source, found.name, found.value)

    def _candidate_match(self, candidate: _Candidate, allowance: _TextAllowance) -> RunMatch | None:
        """Returns the value with the most typed words, unless an earlier rank has listed the object."""
        if (wf_run := self._covered_run(candidate.source, candidate.id)) is None:
            return None
        texts = self._texts(wf_run, candidate.source, candidate.id, allowance)
        is_match = self._typed.matches((text.value for text in texts), allowance)
        if not is_match and all(text.whole is not None for text in texts):
            return None
        indexed = [text.text for text in texts]
        starts = [*(text.value for text in texts), *indexed, *word_entries.of(indexed)]
        if any(folded(start).startswith(self._wanted) for start in starts):
            return None
        if not is_match:
            self.skip(_LONG_TEXTS)
            return None
        best = max(texts, key=lambda text: (self._typed.is_phrase_in(text.value), self._typed.count_in(text.value)))
        return self._match(wf_run, candidate.source, best.name, best.value)

    def _id_match(self, wf_run: WfRun, id: str) -> RunMatch | None:
        return self._match(wf_run, RunMatch.ID, "", id) if folded(id).startswith(self._wanted) else None

    def _match(self, wf_run: WfRun, source: RunMatch.Source, name: str, value: str) -> RunMatch:
        field = name.replace("_$", "").partition(input_texts.WORD)[0].removeprefix("%")
        value = shortened(value, limits.FOUND_CHARACTERS_MAX)
        return RunMatch(run=summary(self._reader, wf_run), source=source, field=field, value=value)

    def _texts(
        self, wf_run: WfRun, source: RunMatch.Source, raw: bytes, allowance: _TextAllowance
    ) -> list[IndexedText]:
        if source == RunMatch.VARIABLE:
            return indexed_texts.of_variable(self._reader, VariableId.FromString(raw), allowance)
        return indexed_texts.of_inputs(self._reader, wf_run, allowance)

    def _covered_run(self, source: RunMatch.Source, raw: bytes) -> WfRun | None:
        wf_run = self._run_of(source, raw)
        return wf_run if wf_run is not None and self._covers(wf_run.wf_spec_id.name) else None

    def _run_of(self, source: RunMatch.Source, raw: bytes) -> WfRun | None:
        """Returns the run of an index entry, or None if it is being deleted."""
        id = VariableId.FromString(raw).wf_run_id if source == RunMatch.VARIABLE else WfRunId.FromString(raw)
        return self._reader.load(WF_RUNS, wf_run_key(self._reader.tenant, id))

    def _name_of(self, wf_spec: bytes, source: RunMatch.Source, raw: bytes) -> str:
        wf_run = None if is_whole(wf_spec) else self._run_of(source, raw)
        return keys.shown(wf_spec) if wf_run is None else wf_run.wf_spec_id.name

    def _covers(self, wf_spec: str) -> bool:
        if self._wf_spec:
            return self._wf_spec in (wf_spec, carriers.of_wf_spec(self._reader.txn, self._reader.tenant, wf_spec))
        return self._reads_all or self._reader.allows((ACL_WORKFLOW, READ), wf_spec)

    def _seek(self, prefix: bytes, start: bytes) -> Pair | None:
        """Implements `Seek`. It remembers the last pair, which many lookups would find again."""
        key = prefix + start
        if not self._sought <= key <= self._found[0]:
            self._spend(1)
            stop = keys.after(key[: keys.end_of_text(key, 1)])  # The end of the tenant.
            self._sought, self._found = key, self._reader.first(key, stop) or (stop, b"")
        return self._found if self._found[0].startswith(prefix) else None

    def _spend(self, seeks: int) -> None:
        self._seeks += seeks
        if self._seeks > limits.FIND_SEEKS_MAX or self._reader.loaded_bytes > limits.PAGE_BYTES_MAX:
            raise _Exhausted


def _candidate(source: RunMatch.Source, suffix: bytes, id: bytes) -> _Candidate:
    return _Candidate(_ANY_ORDER + suffix.translate(_REVERSED) + bytes([source]), source, id)


def _indexed(value: str) -> bytes:
    return bounded_text(index_text(VariableValue(str=value)), keys.rare_text)


def _string_in(bookmark: bytes) -> bytes:
    """Returns the string at the start of a bookmark's rest. Escaping at most doubles a string of a key."""
    return bookmark.partition(b"\0")[0][: 2 * keys.TEXT_BYTES_MAX]


def _digest(content: bytes) -> bytes:
    return blake2b(content, digest_size=8).digest()
