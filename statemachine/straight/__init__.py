"""The straight path: the commonest transitions, without the checks for features that they do not use.

The general path is the specification. This one gives the same writes, results, effects, fuel and work, or declines.
`README.md` has the rules.
"""
