"""The rules that the engine still violates, each with one script that shows it.

The tests ignore violations of these rules, and fail if a script no longer violates its rule. Remove the rule then, and
the search shows whether other scripts still violate it. Delete this module with its last rule.
"""

VIOLATIONS = {}
