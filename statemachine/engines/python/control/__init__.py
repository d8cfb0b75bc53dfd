"""What stops, pauses or restarts the threads of a run from outside their own code."""
