"""An edit of later code reaches a run at once if it ignores a value that an operator has set."""

from math import inf

import pytest

from tests.migrations import scripts
from tests.migrations.cluster import KEY, MOVE
from tests.migrations.comparison import Case, replayed
from tests.migrations.edits import Edit
from tests.migrations.written_cases import moved, version


@pytest.mark.parametrize("ending", ["note(key)", "total = 2\nnote(str(total))"])
def test_later_code_that_no_longer_reads_the_value_needs_a_consent(ending):
    old, new = (version(f"total = 1\npaid.wait(key)\n{each}", "") for each in ("note(str(total))", ending))
    require_consent(old, new._replace(edits=frozenset([Edit(1, "rewrite", stage=1)])))


@pytest.mark.parametrize(
    ("edit", "reader"), [("add_unused_variable", "unused = [total]"), ("add_logging", "logging.info('%s', total)")]
)
def test_removing_the_only_reader_of_the_value_needs_a_consent(edit, reader):
    old, new = (version(f"total = 1\npaid.wait(key)\n{each}", "") for each in (reader, ""))
    require_consent(old._replace(edits=frozenset([Edit(1, edit, stage=inf)])), new)


def require_consent(*versions):
    comparison = replayed(Case(versions, ((60, "assign", "total", 6), (120, MOVE))), [KEY], scripts.close)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved with consent"] == 1


@pytest.mark.parametrize("statement", ["restart(key)", "return", "total = 2"])
def test_a_set_value_needs_a_consent_if_the_only_path_to_its_reader_is_removed(statement):
    body = "stage = total = 1\nown.wait(key)\n{}\nnote(str(total))"
    old, new = (version(body.format(each), "") for each in (f"if key != '':\n    {statement}", statement))
    old = old._replace(edits=frozenset([Edit(1, "wrap_without_effect", inf)]))
    comparison = replayed(Case((old, new), ((60, "assign", "total", 6), (120, MOVE))), [KEY], lambda cluster: None)
    assert [violation for _, violation in comparison.failures] == []
    assert comparison.counts["moved with consent"] == 1


BRANCH = (
    "def branch() -> None:\n    nonlocal size\n    size += 1\n    {}\n    note(key)\nwith parallel():\n    branch()"
)
LOOP = "for each in key:\n    size += 1\n    {}"


def with_earlier(block, statement):
    body = f"total, size = 1, 2\n{block}\npaid.wait(key)\nnote(str(total + size))"
    return [version(body.format(each), "") for each in ("pass", statement)]


@pytest.mark.parametrize("block", [BRANCH, LOOP], ids=["branch", "loop"])
@pytest.mark.parametrize("statement", ["unused = [total]", "logging.info('at %s', total + 1)"])
def test_an_earlier_read_that_leads_nowhere_makes_no_copy_of_the_value(block, statement):
    moved(with_earlier(block, statement), (60, "assign", "total", 6), (120, MOVE))


@pytest.mark.parametrize("statement", ["used = total; size = used", "unused = (size := total)"])
def test_a_new_copy_of_the_value_in_a_branch_needs_a_consent(statement):
    require_consent(*with_earlier(BRANCH, statement))
