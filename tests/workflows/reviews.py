"""The form and the task of the workflows whose repairs keep a person's work."""

from dataclasses import dataclass

from konik.sdk import task


@dataclass
class Review:
    note: str


@task
def fetch() -> list[str]:
    return ["roof", "floor", "door"]
