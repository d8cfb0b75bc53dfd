"""asyncio's coroutines, tasks and semaphores, which are built from Konik's steps.

Each call is a branch from the start, even while it waits for a semaphore. A run that has had more than 1,000 at once
cannot be migrated or rewound, so give more items to `parallel(items, limit=…)`.

Nested groups start depth first, and chains of wake-ups within one instant can interleave unlike asyncio's.
"""
