"""Switches a run to a later version at the start of a round of a loop. `plan/rounds/` decides what carries over."""
