"""The directory or bucket that holds `Stored` values and files. The SDK and the server's file routes share it."""
