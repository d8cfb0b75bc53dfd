"""A replica's background work: timers, membership, lost nodes, clock checks, state checksums and repair."""
