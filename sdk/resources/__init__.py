"""The calls on each kind of object in the cluster, and their handles: runs, schedules, migrations and limits."""
