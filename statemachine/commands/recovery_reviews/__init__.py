"""The review after a recovery, which repairs each exchange between partitions that lost entries have interrupted.

`rounds` decides when a partition reviews, and `sweep` finds the exchanges. The other modules repair one kind each.
Permits have their own review, in `runs/permits/sweeps.py`.
"""
