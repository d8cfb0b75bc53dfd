"""The state of a translation from Python to IR, and what it records about values."""
