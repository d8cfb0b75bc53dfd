"""Deploys of several workflows at once: the plan of what would change, and its rollout.

A deploy compares the code with the current version, and with the three latest others that have live runs. It lists
changed constants, except masked ones, tables of over 500 values, and those behind a property. A comment or another
layout makes no new version.
"""
