"""Runs the Raft core over a disk and a network, which are interfaces here. Start with driver.py."""
