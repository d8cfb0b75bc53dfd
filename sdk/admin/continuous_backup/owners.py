"""Decides which cluster may write to a destination, and whose files a restore reads.

The first founding writes at the top of the destination, and its cuts say who it is. A cluster that was restored from
the destination, and that `--take-over` names, gets the next folder in `foundings/`. It becomes the owner with its first
base. The option has a name, so that a later drill with a copy of the same settings is still refused.

Foundings need machine version 6. Until then, a cluster is identified by its `cluster_id`, and a restored one needs a
new destination. If the restored state is older than version 6, only nodes that `konik restore` of 0.6.0 or later has
created know where it came from. Give the backup process the address of such a node until it has taken over.
"""

import re
from collections.abc import Iterator
from typing import Final, NamedTuple, override

from konik.api.inputs.foundings import Label, is_same_cluster, predates_foundings, refusal, takeover_refusal
from konik.api.pb.continuous_backup_pb2 import Cut
from konik.sdk.admin.backup_header import HEADER_BYTES_MAX, description_of
from konik.sdk.admin.backup_locations import NotStored, Place
from konik.sdk.admin.continuous_backup.catalogue import BASES, NAMES, Catalogue, Span, base_name
from konik.sdk.admin.continuous_backup.listing import listing, stored_cut

FOUNDINGS: Final = "foundings"
_FOLDER: Final = re.compile(r"([1-9][0-9]*)-([0-9a-f]+)")


class Refused(NotStored):
    """The destination belongs to another cluster."""


class Folder(NamedTuple):
    """The location of one founding's files. Folders sort in the order of ownership."""

    number: int
    founding_id: str

    @override
    def __str__(self) -> str:
        return "the top folder" if self == TOP else f"{FOUNDINGS}/{self.number}-{self.founding_id}"

    def of(self, destination: Place) -> Place:
        return destination if self == TOP else destination.within(str(self))

    def has_base(self, destination: Place) -> bool:
        return any(self.of(destination).scan(BASES))


TOP: Final = Folder(1, "")


def folders(destination: Place) -> list[Folder]:
    matches = filter(None, map(_FOLDER.fullmatch, destination.within(FOUNDINGS).folders()))
    return [TOP, *sorted(Folder(int(match[1]), match[2]) for match in matches)]


def owners(destination: Place) -> list[Folder]:
    """Returns the folders of the past owners, and last that of the current one."""
    return [each for each in folders(destination) if each == TOP or each.has_base(destination)]


def select(destination: Place, until_ms: int | None = None) -> tuple[Place, Catalogue]:
    """Returns the files of the owner at a time, by default the current one. A time before all bases gets the first."""
    found = None
    for folder in reversed(owners(destination)):
        catalogue = Catalogue.of(folder.of(destination).scan(NAMES))
        if found is None or catalogue.bases:
            found = folder.of(destination), catalogue
        if catalogue.bases and (until_ms is None or catalogue.bases[0] <= until_ms):
            break
    assert found is not None, "the top folder always counts"
    return found


class Tenure(NamedTuple):
    """An owner's files, and the periods for which `select` chooses them."""

    folder: Folder
    catalogue: Catalogue
    periods: list[Span]


def tenures(destination: Place) -> Iterator[Tenure]:
    """Yields the current owner first."""
    takeovers: list[int] = []
    for folder in reversed(owners(destination)):
        catalogue = Catalogue.of(folder.of(destination).scan(NAMES))
        yield Tenure(folder, catalogue, (catalogue.before(min(takeovers)) if takeovers else catalogue).periods())
        takeovers += catalogue.bases[:1]


def folder_for(destination: Place, cut: Cut, take_over: str | None) -> Folder:
    """Returns the folder for the cluster of a cut. `take_over` names the one that may become the owner.

    Raises Refused.
    """
    folder, known = _folder_of(destination, cut), owners(destination)
    if folder not in known and cut.cluster_id != take_over and (owner := _label(known[-1].of(destination))) is not None:
        raise Refused(takeover_refusal(owner, cut))
    return folder


def _folder_of(destination: Place, cut: Cut) -> Folder:
    known, founding = folders(destination), cut.founding
    for each in reversed(known[1:]):
        # Another cluster may have become the owner since this one began a folder.
        if each.founding_id == founding.id and (each == known[-1] or each.has_base(destination)):
            return each
    labels = {each: label for each in known if (label := _label(each.of(destination))) is not None}
    if TOP in labels and is_same_cluster(labels[TOP], cut):
        return TOP
    if any(_is_successor(each, cut) for each in labels.values()):
        return Folder(known[-1].number + 1, founding.id)
    if not founding.id and not any(isinstance(each, Cut) or each.founding.id for each in labels.values()):
        return TOP  # Before version 6, only a log reserves a destination.
    if labels:
        raise Refused(refusal(labels[max(labels)], cut))
    if any(each.has_base(destination) for each in known):
        raise Refused("the destination holds a backup whose files are all damaged: move them away, or name another one")
    return TOP


def confirm_first(destination: Place, cut: Cut) -> None:
    """Withdraws the segment that was first in an empty destination, if another cluster has written one too."""
    with listing(destination) as files:
        for other in filter(None, (stored_cut(destination, each) for each in files.segments())):
            if not is_same_cluster(other, cut):
                destination.remove(Span(cut.time_ms, cut.time_ms).name)
                raise Refused(refusal(other, cut))


def expired(destination: Place, owner: Folder, oldest_ms: int) -> Iterator[tuple[Place, str]]:
    """Yields the files of an owner, its predecessors and abandoned claims that no time from `oldest_ms` on needs."""
    is_superseded = False
    for folder in reversed(folders(destination)):
        with listing(place := folder.of(destination)) as files:
            if folder > owner and any(files.bases()):
                return
            yield from (
                (place, each) for each in files.expired(oldest_ms, is_superseded=is_superseded or folder > owner)
            )
            is_superseded = is_superseded or any(files.bases(oldest_ms))


def _is_successor(stored: Label, cut: Cut) -> bool:
    if cut.founding.predecessor:
        return cut.founding.predecessor == stored.founding.id
    return bool(cut.restored_from) and cut.restored_from == stored.cluster_id and predates_foundings(stored)


def _label(place: Place) -> Label | None:
    """Returns the latest intact cut, or else the header of a base."""
    with listing(place) as files:
        cuts = (stored_cut(place, each) for each in files.segments())
        headers = (description_of(place.first_bytes(base_name(each), HEADER_BYTES_MAX)) for each in files.bases())
        return next(filter(None, cuts), None) or next(filter(None, headers), None)
