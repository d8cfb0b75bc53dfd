"""One replica of one partition: its assembly from the layers below, and its interface for callers."""
