from konik.bench.machine import MemorySamples


def test_growth_is_that_of_the_last_quarter_over_the_second_and_the_most_counts_whenever_it_was() -> None:
    samples = MemorySamples(wf_runs=100)
    for started, held in {24: 1, 25: 90, 49: 110, 50: 7, 74: 7, 75: 140, 99: 160, 100: 900}.items():
        samples.add(started, {"a": held, "b": 5})
    assert samples.growth() == {"a": 0.5, "b": 0}
    assert samples.most() == {"a": 900, "b": 5}


def test_no_growth_is_told_of_a_node_that_was_not_looked_at_early_enough() -> None:
    samples = MemorySamples(wf_runs=100)
    samples.add(80, {"a": 1})
    assert samples.growth() == {}
