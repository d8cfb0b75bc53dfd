"""`Words`, an entry of `searchable=`."""


class Words(str):
    """A path whose first six words are indexed however long its text is: `searchable=[Words("claim.summary")]`.

    `find` needs no option for the words of a text of up to 64 characters.
    """

    __slots__ = ()

    def __new__(cls, path: str) -> Words:
        return super().__new__(cls, path)
