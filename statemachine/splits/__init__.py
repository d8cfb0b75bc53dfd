"""Splitting a partition, the parent, in two while it serves. The new half is the child.

    partition 0   BeginSplit ─────────────────────────► records the table ───────────────────► done
    parent            └► prepares ──► forks at one index ──┘   │          ┌► sweeps ─────────────┤
    child                    │              └► starts ─────────┴► serves ─┴► sweeps ─────────────┘
                             └► rolls back

* `plans` is partition 0's part: one split at a time, and the routing table.
* `phases` is the part of the parent and the child.
* `census` counts the moving objects before the fork, so that the fork can divide the stored counts at once.
* `fork` makes two states from one. Its cost follows the number of definitions and open streams, not of WfRuns.
* `belonging` says which half each key belongs to.
* `hiding` removes the other half's keys from the machine's view from the fork on, and `sweep` deletes them.

The fork is the commit point. Before it, nothing depends on the child. After it, the split only moves forward.
`cluster/partitions/split/` copies the store, and carries the commands between the partitions.
"""
