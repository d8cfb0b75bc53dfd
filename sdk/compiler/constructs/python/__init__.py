"""Python's statements and expressions. `calls` and `blocks` dispatch to the steps and to asyncio."""
