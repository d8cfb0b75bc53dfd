"""Migrates the data of release 0.1.0 (format 0) to format 1.

The log, the store and peer admission recognise format 0 in order to refuse it. Only this package reads it.

* `state` converts the keys and values of a checkpoint.
* `commands` and `messages` apply the log entries after that checkpoint with the meaning that they had.
* `directory` migrates the data directory of a single node atomically, and the state of a restored backup.
"""
