"""Describes each kind of step once, for the SDK and the state machine.

`kinds` names the kinds, `traits` has one row for each, and `fields` says what each of their fields is for. The import
fails while the contract has a kind or a field that is not described. `forms` has the rules of a form's options.
"""
