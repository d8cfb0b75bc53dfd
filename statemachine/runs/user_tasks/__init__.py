"""UserTaskRuns: their assignment, their events, and their timed actions."""
