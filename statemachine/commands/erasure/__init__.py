"""EraseWfRun: removes every value of a finished run and of its descendants, and keeps who did what and when."""
