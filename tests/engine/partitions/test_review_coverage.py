"""What becomes of each kind of message when a recovery loses it, or loses the entry that has sent it."""

from konik.statemachine import machine, messages  # noqa: F401  The machine declares all kinds.

TREATMENTS = {
    "The run repeats its open waits, and a needless waiter declines its offer (recovery_reviews/waits.py).": """
        WaitForCorrelatedEvent WaitNoMoreForCorrelatedEvent ConfirmWait WaitIsConfirmed""",
    "The run repeats the closing until it is answered.": "CloseWait WaitIsClosed",
    "Both sides compare their records of the offer.": "OfferEvent AnswerEventOffer OfferHandover AnswerHandover",
    "The repeated wait gets another copy. It is an incident if the event is gone.": "ForwardCorrelatedEventWithKey",
    "Both sides compare their records of the step (recovery_reviews/sent_events.py).": "SendEvent AnswerSentEvent",
    "The schedule and its runs ask each other (recovery_reviews/scheduled_runs.py).": """
        StartScheduledRun RecordRefusedRun ReportScheduledRun""",
    "The schedule's next time sends it again.": "AbortScheduledRun",
    "Keys and claims repeat their permits (runs/permits/sweeps.py).": "AcquirePermit GrantPermit UpdatePermit",
    "The review advances each key, which sends it again.": "ReclaimPermit",
    "Their jobs fail (recovery_reviews/bulk_jobs.py).": """
        RunBatchOfBulkJob RecordBatchOfBulkJob RecordOutcomeOfIncidentAction ControlWfRunOfBulkJob""",
    "Nothing waits for it. The job lacks that count, and the run is in its incident.": "CountFailureAfterRescue",
    "Nothing waits for it. It is lost like an event from a client.": "ReturnBatchedEvent RecordEarlyEvent",
    "Nothing waits for it. The key accepts a further event.": "GuardCorrelationKey ReleaseCorrelationKey",
    "Nothing waits for it. The key keeps taking events for late.": "ReleaseEndedWait",
    "The event stays set aside at its key, where GetCorrelatedEvent finds it, but its incident can differ.": """
        ReportLateEvent WithdrawLateEvent RescueLateEvent DismissLateEvent""",
    "The delivery keeps its body, and is an incident when it has waited for 30 days.": """
        PutDeliveredEvent PutUnbuiltEvent ReportOutcomeOfDelivery""",
    "The events stay at their key, and the next wait sends it again.": "RespellCorrelationKey",
    "The workers connect again, which sends it again.": "ReviewVersionsOfTask ReviewPlainWorkers",
    "The attempt ends by its timeout.": "TryLostAttemptAgain ReviewWorkerOfTaskRun",
    "Nothing waits for it. The key keeps taking that id for a repetition.": "ReleaseEventGuid",
    "Nothing waits for it. It is lost like the command that has sent it.": "StartMigration ReopenLimitKey CloseLimit",
    "Nothing waits for it. The key or the job keeps its copy until that expires or is deleted.": """
        ForgetErasedWait ForgetAbandonedLock ForgetErasedRunsInBulkJobs SweepErasedKey UnlistFailedDelivery""",
    "Nothing waits for it. An erasure misses the delivery, which stays in its incident.": "ListFailedDelivery",
    "It is part of a review, which each further recovery starts again.": """
        ReviewPermits ReportReview ReportLoss InquireAboutOffer OfferEventAgain RepeatEventOffer CheckPassedOverWaiter
        InquireAboutSentEvent SendEventAgain InquireAboutReceipt InquireAboutScheduledRun CompareScheduledRun""",
    "It stays in one home, such as a run with its children and its incidents.": """
        ActOnFailedCompensations ActOnHeldThreads AdvanceEventQueue AdvanceLimitKey ContinueWfRun
        DeleteWfRunWithChildren DismissFailedChild DismissFailedCompensation DropHandlers DropInterrupt DropSteps
        DropTaskRun ExternalEventArrived GoOnDeletingWfRun GoOnForwardingCorrelatedEvent MoveThreadRun MoveWfRun
        ResendLinkOfGuest ReviewLinkOfGuest
        ReleaseHeldAttempts RetryFailedCompensation ReviewBlocks ReviewIncidentOfTaskRun ReviewIncidentOfWfRun
        ReviewStalledWfRun SkipBackoffOfTaskRun StartSuccessorOfWfRun TakeTurn TerminateChildWfRun UnclaimInterrupt
        ReviewEndedThreads SwitchAtFirstWait ExpireWfRun KillAttempts ReleaseEventKeysOfWfRun
        ContinueDeletingWfRunAndChildren DeleteChildOfDeletedWfRun EraseWfRunBatch
        FindKeyOfFailedDelivery SendDelivery ActOnDeliveryOfIncident
        VariableChanged WakeClaimDependents WakeThreads WithdrawQueuedAttempts ResumeAfterComputation""",
    "It stays in one log, which keeps or loses both ends together.": """
        ActOnCallOfQueue ListEarlierCall ListEarlierCalls RematchTickets ReviewPausedCall ReviewPausedCalls
        ActOnWfRunOfIncident CompareAfterRecovery DeleteWfRunOfBulkJob DrainBacklog FindPassedOverWaiters
        ForwardCorrelatedEvent MigrateWfRun MigrateWfRunOfBulkJob RepairWfRunOfIncident RestartBulkJobs
        ResumeAfterRecovery ReviewBulkJobs ReviewLimitKey RunScheduledWf SettleCorrelationKey SweepClaims
        SweepLimitKeys TrimFeed MarkPartialPauses ListEarlierForm ListEarlierForms
        ListEarlierDeliveries ComputeSlice""",
}


def test_each_kind_of_message_has_one_treatment_after_a_recovery():
    stated = sorted(name for names in TREATMENTS.values() for name in names.split())
    declared = sorted(name for name, kind in messages.KINDS.items() if kind.receive.__module__.startswith("konik."))
    assert stated == declared, "state what a recovery does to the new kind, and review it if anything waits for it"
