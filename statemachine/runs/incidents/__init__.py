"""Incidents: the WfRuns that have failed, or are retrying a task, grouped by WfSpec, step and error."""
