"""The change feed: each subscription is a bounded queue of its tenant's changes, in every partition.

* `subscriptions` holds the definitions, which partition 0 copies to the others.
* `recording` turns the writes of a log entry into changes.
* `selection` finds the workflow of each change, and applies the subscriptions' filters.
* `queues` appends them to the queues, and deletes those that are acknowledged or do not fit.

A split gives both halves the whole queue, and each shows only the changes of its own slots (`queries/changes.py`). Both
continue from the same position, so a cursor from before the split is valid in both.
"""
