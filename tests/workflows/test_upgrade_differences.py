"""A deploy after an upgrade tells the compiler's changes from the user's."""

import pytest

from konik.sdk.cli.commands import deploy
from konik.sdk.cli.differences import workflow_difference
from konik.sdk.client.deployment import plans
from konik.sdk.language.attempts import run_blocking
from konik.statemachine import version
from tests.earlier_versions import activate, cluster_of_version, sdk_of_any_version
from tests.workflows.branches.library import flow_of
from tests.workflows.editable_sources import STORED
from tests.workflows.generated.comparison import load

pytestmark = pytest.mark.slow

CREATED = "made = asyncio.create_task(after(9, 9))\nreturn await made"


def upgraded(flow, release=7):
    cluster = cluster_of_version(release)
    cluster._retries = True  # The kit would store other options than the plan has.
    with sdk_of_any_version("-old"):
        cluster.deploy(flow)
    cluster.start(flow)
    activate(cluster, version.KNOWN)
    return cluster


def shown(cluster, flow, capsys):
    plan = run_blocking(plans.plan_deploy(client := cluster.client(), [flow]))
    live = run_blocking(deploy._live_versions(client, plan.changes[-1]))
    run_blocking(deploy._show_workflow(client, plan.changes[-1], live, plan, migrates=True))
    return capsys.readouterr().out.splitlines()


@pytest.mark.parametrize("body", [STORED.replace("*calls", "*calls, return_exceptions=True"), CREATED])
def test_unchanged_source_has_no_diff(body, capsys):
    _, language = shown(upgraded(flow := flow_of(body)), flow, capsys)
    assert "from 7 to" in language


def test_a_gather_that_now_lets_its_calls_finish_is_named(capsys):
    assert "asyncio.gather(*calls)" in str(shown(upgraded(flow := flow_of(STORED)), flow, capsys))


def test_an_edit_shows_without_the_compilers_helpers(capsys):
    body = f"async with asyncio.Semaphore(2): await asyncio.create_task(fetch('c'))\n{STORED}"
    lines = shown(upgraded(flow_of("return 1")), flow_of(body), capsys)
    assert [line[1:].strip() for line in lines if line.startswith("+ ")] == body.splitlines()
    assert "PORTION" not in str(lines)


NAMESAKE = """
from konik.sdk import workflow

FEE = {fee}

def result():
    return FEE + {extra}

@workflow
def flow() -> int:
    return result()
"""


def test_a_users_file_may_have_the_name_of_the_compilers():
    old, new = (load(NAMESAKE.format(fee=n, extra=n), "asyncio_objects").flow.compile() for n in (1, 2))
    assert [line for line in workflow_difference(old, new) if line.startswith("+")] == [
        "+    return FEE + 2",
        "+FEE = 2  # asyncio_objects.py:7",
    ]
