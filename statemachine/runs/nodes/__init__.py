"""The node types that both engines share. The Python engine wraps them in its steps."""
