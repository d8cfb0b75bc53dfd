"""The indexes: what each holds, and how its entries follow the stored objects."""
