"""asyncio's coroutines, tasks and semaphores, which are built from Konik's steps."""
