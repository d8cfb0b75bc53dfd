"""Creates the outbox's tables."""

from django.db import migrations, models
from django.utils import timezone


class Migration(migrations.Migration):
    initial = True

    operations = [
        migrations.CreateModel(
            name="OutboxRow",
            fields=[
                ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
                ("created_at", models.DateTimeField(default=timezone.now)),
                ("kind", models.CharField(max_length=16)),
                ("name", models.CharField(max_length=255)),
                ("ordering_key", models.CharField(max_length=255)),
                ("request", models.BinaryField()),
                ("attempts", models.IntegerField(default=0)),
                ("request_id", models.CharField(max_length=128, blank=True)),
                ("due_ms", models.BigIntegerField(default=0)),
                ("error", models.TextField(blank=True)),
                ("refused", models.BooleanField(default=False)),
            ],
            options={
                "db_table": "konik_outbox",
                "indexes": [models.Index(fields=["ordering_key", "id"], name="konik_outbox_order")],
            },
        ),
        migrations.CreateModel(
            name="OnceKey",
            fields=[
                ("digest", models.CharField(max_length=64, primary_key=True, serialize=False)),
                ("created_at", models.DateTimeField(default=timezone.now)),
            ],
            options={
                "db_table": "konik_once",
                "indexes": [models.Index(fields=["created_at"], name="konik_once_age")],
            },
        ),
    ]
