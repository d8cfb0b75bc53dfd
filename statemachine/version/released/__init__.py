"""Code that only the entries, rules and WfSpecs of earlier releases need. Skip it to learn today's behaviour.

Replicas must give an old entry its old result, including its fuel, so this code is never improved. Each module says
what has replaced it. The package is no layer: a module belongs to the layer that calls it.
"""
