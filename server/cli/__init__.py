"""The commands that need the server, such as `konik server`, `konik dev` and `konik check`."""
