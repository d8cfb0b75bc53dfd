"""What both engines share: the stored run with its variables, events, tasks, forms, timers and incidents.

This package reaches an engine only through the interface in `engine.py`.
"""
