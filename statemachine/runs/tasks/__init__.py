"""TaskRuns: their creation, attempts and retries (`attempts.py`), and the queue with its tickets (`queue.py`)."""
