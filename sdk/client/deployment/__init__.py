"""Deploys of several workflows at once: the plan of what would change, and its rollout."""
