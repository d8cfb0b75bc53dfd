"""Gives a run's values to a new version as they are, at the step where the run stands."""
