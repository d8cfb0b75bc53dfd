"""The stored past of a run: its finished NodeRuns, its heap at the last switch, and their deletion."""
