"""The gate's share of the generated migrations: one workflow and one script for each of some edits."""

import pytest

from tests.migrations import campaigns

SEEDS = {
    "Task.options(retries)": 0,
    "Task.options(queue)": 2,
    "change_task_argument": 1,
    "add_form_field": 1,
    "change_default": 1,
    "rename_and_unmask": 1,
}


@pytest.mark.parametrize("edit", SEEDS)
def test_a_run_moves_rightly_or_stays(edit):
    found = campaigns.check_seed(SEEDS[edit], cases=1, edit=edit)
    found.require_no_failure()
    assert found.counts["cases"]


def test_a_campaign_reports_an_exception_and_continues(monkeypatch, capsys):
    monkeypatch.setattr(campaigns, "check_seed", lambda seed, edit: 1 / 0)
    found = campaigns.run([7, 8])
    assert [each.seed for each in found.failures] == [7, 8]
    assert "seed 8: 1 fail 'ZeroDivisionError outside a case'" in capsys.readouterr().err
    assert "division by zero" in found.failures[0].shrunk().described()
