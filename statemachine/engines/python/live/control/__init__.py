"""What pauses or stops threads from outside their own code: aborts, interrupts, pauses, held failures and permits."""
