"""The benchmark of a state that is larger than memory. `make benchmark PART=state` builds the state and runs it."""
