"""The base of the campaigns that change the workflows of another campaign."""

from typing import NamedTuple


class Extension(NamedTuple):
    """A subclass defines `workflow`, and names its change in `addition`."""

    plain: NamedTuple

    @property
    def name(self):
        return f"{self.addition}-{self.plain.name}"

    @property
    def cluster(self):
        return self.plain.cluster

    def __str__(self):
        return f"{self.plain}, with {self.addition}"

    def jobs(self):
        return self.plain.jobs()

    def search(self, space, job):
        self.plain.search(space, job)
