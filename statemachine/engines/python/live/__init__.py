"""Live runs: starts, changes and ends their steps, and stores the history."""
