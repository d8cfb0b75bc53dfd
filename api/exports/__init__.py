"""Writes the rows that the cluster lists as one file. The command line and the nodes share it, so their files agree."""
