"""The outbox as a Django application."""

from django.apps import AppConfig


class OutboxConfig(AppConfig):
    name = "konik.sdk.outbox.django"
    label = "konik"
    verbose_name = "Konik"
    default_auto_field = "django.db.models.BigAutoField"
