"""Schedules, which start a WfRun at each time that matches a cron expression, or at an interval.

A schedule and its runs have different homes. The schedule chooses a run's id and requests its start (`runs.py`). The
run reports when it has finished. The overlap policy (`firings.py`) therefore reads only the schedule's own state.
"""
