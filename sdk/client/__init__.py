"""`Client` and `SyncClient`, and the parts of them that need a `@workflow` function."""

from konik.sdk.deprecation import forwarded_to

__getattr__ = forwarded_to(f"{__name__}.async_client")
