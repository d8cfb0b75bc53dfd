"""A continuous backup: bases, which are ordinary backups, and segments with the log between two cuts.

* `catalogue` derives from the files' names which times can be restored, and which files have expired.
* `segment_file` is the format of a segment.
* `archiver` keeps a destination up to date.
* `retrieval` fetches what a restore needs. `cluster/recovery/replay.py` replays it.
"""
