"""Permits: how runs share a limit on concurrency or rate.

Each key of a limit is a home, which decides alone (`limit_keys.py`). A run stores what it holds and waits for
(`claims.py`). It sends *acquire*, gets *grant*, and sends *update* when the work starts or ends.
`runs/grants.py` continues the run after a grant. `joint.py` has the rules for several limits at once.

Messages can overtake each other, and a recovery can lose or repeat them. Every permit therefore has a unique id, all
messages are idempotent, and a run answers the grant of an unknown id with a release.
"""
