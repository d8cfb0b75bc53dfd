"""Finds stuck runs, and changes a run at the step where it stands: by a rescue, a handover or an early switch."""
