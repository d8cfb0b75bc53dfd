"""A continuous backup: bases, which are ordinary backups, and segments with the log between two cuts.

* `catalogue` derives from the files' names which times can be restored, and `listing` which files have expired.
* `owners` keeps the files of different clusters apart, and `watch` notices those that still write.
* `segment_file` is the format of a segment.
* `archiver` keeps a destination up to date.
* `retrieval` fetches what a restore needs. `cluster/recovery/replay.py` replays it.
"""
