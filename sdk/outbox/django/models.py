"""The outbox's tables. `konik.sdk.outbox.rows.Row` describes the columns."""

from typing import override

from django.db import models
from django.utils import timezone

from konik.sdk.outbox.rows import NAME_CHARACTERS_MAX, ONCE_TABLE, OUTBOX_TABLE


class OutboxRow(models.Model):
    """A start or an event that has not been delivered."""

    created_at = models.DateTimeField(default=timezone.now)
    kind = models.CharField(max_length=16)
    name = models.CharField(max_length=NAME_CHARACTERS_MAX)
    ordering_key = models.CharField(max_length=NAME_CHARACTERS_MAX)
    request = models.BinaryField()
    attempts = models.IntegerField(default=0)
    request_id = models.CharField(max_length=128, blank=True)
    due_ms = models.BigIntegerField(default=0)
    error = models.TextField(blank=True)
    refused = models.BooleanField(default=False)

    class Meta:
        db_table = OUTBOX_TABLE
        indexes = [models.Index(fields=["ordering_key", "id"], name="konik_outbox_order")]

    @override
    def __str__(self) -> str:
        return f"{self.kind} {self.name} for {self.ordering_key}"


class OnceKey(models.Model):
    """The record of a task's committed transaction."""

    digest = models.CharField(max_length=64, primary_key=True)
    created_at = models.DateTimeField(default=timezone.now)

    class Meta:
        db_table = ONCE_TABLE
        indexes = [models.Index(fields=["created_at"], name="konik_once_age")]
