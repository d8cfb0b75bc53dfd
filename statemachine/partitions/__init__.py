"""What partitions exchange: messages, definitions, the cuts of backups, and the answers to surveys."""
