"""The node types that only this engine has. `runs/nodes/` has those that both engines share."""
