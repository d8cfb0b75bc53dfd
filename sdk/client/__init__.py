"""`Client` and `SyncClient`, and the parts of them that need a `@workflow` function."""
