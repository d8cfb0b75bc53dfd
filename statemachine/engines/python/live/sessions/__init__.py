"""Runs the programs between two steps against the heap of a run, and reads the values that enter them."""
