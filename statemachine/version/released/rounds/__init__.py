"""How `apply` compares two versions for a rule or a switch from before `version.SWITCH_PLANS`.

It adds searches for suspicious edits to the analysis in `moves/analysis/rounds/`. Start with `comparison.py`.
"""
