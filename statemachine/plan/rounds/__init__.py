"""Decides how a run switches from one version to another at the start of a round of a loop."""
