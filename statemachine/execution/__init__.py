"""The parts with which `machine.py` applies an entry."""
