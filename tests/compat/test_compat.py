"""Konik answers as LittleHorse does: every scenario runs against one node, and compared with its record."""

from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from tests.compat.asking import Server
from tests.compat.catalogue import Scenario, scenarios
from tests.compat.coverage import CLIENT_ONLY, ELSEWHERE, uncovered
from tests.compat.deviations import DEVIATIONS
from tests.compat.runner import Transcript, differences, recorded, run_scenario
from tests.compat.sections import SECTIONS
from tests.integrations.export.differences import DIFFERENCES
from tests.processes.client_clusters import PARTITIONS, client_cluster

pytestmark = pytest.mark.slow

AT_ONCE = 8
"""Most scenarios wait for something now and then."""

Transcripts = dict[str, Future[Transcript]]

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs" / "reference" / "compatibility.md"


@pytest.fixture(scope="module")
def transcripts(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Transcripts]:
    """Runs all selected scenarios concurrently.

    The tests start only when all have finished, because the published client reads the whole environment, which pytest
    changes at the start and the end of each test.
    """
    here = (item for item in request.session.items if item.path == request.path)
    chosen = {item.callspec.params["scenario"] for item in here if "transcripts" in item.fixturenames}
    with client_cluster(tmp_path_factory.mktemp("compat"), size=1) as node, ThreadPoolExecutor(AT_ONCE) as pool:
        server = Server(node.bootstrap().addresses[0])
        futures = {
            scenario.name: pool.submit(run_scenario, scenario, server) for scenario in scenarios() if scenario in chosen
        }
        wait(futures.values())
        yield futures


@pytest.mark.parametrize("scenario", [pytest.param(scenario, id=scenario.name) for scenario in scenarios()])
def test_konik_answers_as_recorded(scenario: Scenario, transcripts: Transcripts) -> None:
    different = differences(scenario, transcripts[scenario.name].result(), PARTITIONS)
    if different:
        pytest.fail(f"{scenario.feature}: {scenario.sentence}\n{different}", pytrace=False)


def test_every_record_belongs_to_a_scenario() -> None:
    names = {(scenario.feature, scenario.name) for scenario in scenarios()}
    features = {feature for feature, _ in names}
    assert {(feature, name) for feature in features for name in recorded(feature)} == names


def test_every_deviation_is_one() -> None:
    texts = {scenario.name: recorded(scenario.feature).get(scenario.name, "") for scenario in scenarios()}
    for deviation in DEVIATIONS:
        for names in [[name] for name in deviation.scenarios] or [list(texts)]:
            assert any(deviation.applied(texts[name]) != texts[name] for name in names), f"nothing like it: {deviation}"


def test_what_scenarios_and_other_tests_show_is_in_the_specification() -> None:
    known = {f"{chapter} {number}" for chapter, (_, sections) in SECTIONS.items() for number in sections}
    assert {section for scenario in scenarios() for section in scenario.shows} <= known
    assert ELSEWHERE.keys() | CLIENT_ONLY.keys() <= known
    assert all((ROOT / file).exists() for files in ELSEWHERE.values() for file in files)


def test_every_section_has_a_test() -> None:
    assert uncovered() == []


def test_the_page_has_each_difference_in_the_output_topics() -> None:
    assert [each.reason for each in DIFFERENCES if f"* {each.reason}\n" not in PAGE.read_text()] == []
