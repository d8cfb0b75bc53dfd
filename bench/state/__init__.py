"""The benchmark of a state that is larger than memory. `scripts/benchmark_state.py` builds the state and runs it."""
