"""Incidents: the WfRuns that have failed, or are retrying a task, grouped by WfSpec, step and error.

* Errors are equal if they differ only in words with a digit, email addresses and random ids. Beyond 200 incidents of a
  workflow, they are grouped as `(other errors)`.
* The step is where the failure began. Steps with the same name count as one, so an incident spans versions.
* A child and a parent that fails with it are in two incidents. Rescuing either rescues both.
* `konik steps` reads all unfinished and failed runs, and counts up to 64 branches of each.
"""
