"""`Words`, an entry of `searchable=`."""


class Words(str):
    """A path whose text `find` also finds by its later words: `searchable=[Words("claim.name")]`."""

    __slots__ = ()

    def __new__(cls, path: str) -> "Words":
        return super().__new__(cls, path)
