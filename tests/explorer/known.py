"""The rules that the engine still violates, each with one script that shows it.

The tests ignore violations of these rules, and fail if a script no longer violates its rule. Remove the rule then, and
the search shows whether other scripts still violate it. Delete this module with its last rule.
"""

VIOLATIONS = {
    "calls.failed_call_can_be_rescued": (
        "Script([OnInterrupt('calls'), Wait()], [Start(), Interrupt('calls'), Fail(0), Rescue()])"
    ),
    "compensation.owed_compensation_is_called": (
        "Script([First([Wait()], [Task(), Undo()])], [Start(), Send('a'), Succeed(0)])"
    ),
    "compensation.failed_compensation_is_an_incident": "Script([Undo(), Wait()], [Start(), Abort(), Fail(0)])",
    "stopping.abort_is_raised": "Script([Swallow([Wait()]), Wait()], [Start(), Abort(), Abort()])",
    "stopping.cleanup_is_not_cancelled": "Script([Timeout([Reraise([Wait()], [Task()])])], [Start(), Time()])",
    "stopping.deadline_stops_handlers": (
        "Script([OnInterrupt('waits'), Deadline([Wait()])], [Start(), Interrupt('waits'), Time()])"
    ),
    "progress.due_attempt_starts": "Script([Task()], [Start(), Abort(), Pause(), Abort(), Succeed(0)])",
    "progress.step_ends_when_its_wait_is_over": (
        "Script([Finally([Wait()], [Form()])], [Start(), Abort(), Pause(), Answer(0), Abort()])"
    ),
}
