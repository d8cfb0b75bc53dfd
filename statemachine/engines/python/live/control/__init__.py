"""What aborts, interrupts, pauses or terminates the threads of a run from outside their own code."""
