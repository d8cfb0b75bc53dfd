"""Changes live runs of `@workflow` functions: their version, variables or position. Start with `README.md`."""
