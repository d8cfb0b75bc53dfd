"""Checks of the variables and objects that concurrent branches and handlers share."""
