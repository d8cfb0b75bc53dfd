"""The list of a cluster's current problems, which `konik health`, `konik status`, the console and the alerts show.

Any gateway computes it on request, without a leader. `facts.py` asks every node about itself. `rules.py` and
`replication.py` derive the problems from the answers, and `checker.py` keeps those that last. `presence.py` tells a
planned restart from a failure, and `crashes.py` remembers the failures.

A new problem needs a row in `kinds.py`, a rule, and a runbook.
"""
