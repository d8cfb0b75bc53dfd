"""What all bulk jobs share: their queue, and the progress of their batches. `commands/bulk_jobs.py` starts them."""
