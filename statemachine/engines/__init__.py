"""The two engines that advance a run. Each implements `runs/engine.py`, and neither imports the other."""
