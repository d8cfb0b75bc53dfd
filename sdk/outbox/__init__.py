"""The transactional outbox. Import `Outbox` from `konik.sdk.outbox.sqlalchemy` or `konik.sdk.outbox.django`."""
