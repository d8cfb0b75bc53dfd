"""The order in which lists and exports have their runs."""

from konik.api.pb.queries_pb2 import SearchWfRunRequest


def is_latest_first(search: SearchWfRunRequest) -> bool:
    """Returns False for the searches that are ordered by id, which cannot be reversed."""
    return bool(search.input_filters) or not (search.id_prefix or search.show_full_tree)
