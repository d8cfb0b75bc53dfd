"""Switches a run to a later version at the start of a round of a loop. `analysis/rounds/` decides what carries over."""
