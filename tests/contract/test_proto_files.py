"""The proto files themselves: the generated code is theirs, and whoever reads them is told what things mean."""

import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorProto, FileDescriptorSet

from tests.protoc import PROTOC

ROOT = Path(__file__).parents[2]
PROTO = ROOT / "api" / "proto"

# Field numbers within descriptor.proto, of which the paths in source info are made.
FILE_MESSAGE, FILE_ENUM, FILE_SERVICE, FILE_SYNTAX = 4, 5, 6, 12
MESSAGE_NESTED, MESSAGE_ENUM = 3, 4
SERVICE_METHOD = 2


def test_the_generated_code_is_what_the_script_makes_of_the_proto_files(tmp_path: Path) -> None:
    subprocess.run(["scripts/make_proto.sh", tmp_path], cwd=ROOT, check=True, timeout=120)
    made, kept = generated_in(tmp_path), generated_in(ROOT / "api" / "pb")
    assert made.keys() == kept.keys()
    assert [name for name in made if made[name] != kept[name]] == []


def generated_in(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir() if "_pb2" in path.name and path.is_file()}


def test_every_file_message_enum_service_and_rpc_has_a_comment(tmp_path: Path) -> None:
    files = parsed(PROTO, tmp_path)
    assert files
    assert [(file.name, name) for file in files for name in without_comment(file)] == []


def test_a_missing_comment_is_noticed_wherever_it_is_missing(tmp_path: Path) -> None:
    (tmp_path / "bare.proto").write_text(
        """
        syntax = "proto3";
        // This one has a comment.
        message Told {
          message Nested { map<string, string> entries_of_maps_need_none = 1; }
          enum Choice { A = 0; }
        }
        message Outer {}
        enum Top { B = 0; }
        service Service { rpc Call(Outer) returns (Outer) {} }
        """
    )
    (file,) = parsed(tmp_path, tmp_path)
    missing = without_comment(file)
    assert missing == ["bare.proto", "Told.Nested", "Told.Choice", "Outer", "Top", "Service", "Service.Call"]


def parsed(folder: Path, scratch: Path) -> Sequence[FileDescriptorProto]:
    """The descriptor of each file below the folder, with the comments that the generated code leaves out."""
    names = sorted(path.relative_to(folder).as_posix() for path in folder.rglob("*.proto"))
    out = scratch / "descriptors"
    subprocess.run([*PROTOC, f"-I{folder}", "--include_source_info", f"--descriptor_set_out={out}", *names], check=True)
    return FileDescriptorSet.FromString(out.read_bytes()).file


def without_comment(file: FileDescriptorProto) -> list[str]:
    commented = {tuple(place.path) for place in file.source_code_info.location if place.leading_comments.strip()}
    return [name for path, name in places(file) if path not in commented]


def places(file: FileDescriptorProto) -> Iterator[tuple[tuple[int, ...], str]]:
    yield (FILE_SYNTAX,), file.name
    yield from message_places(file.message_type, (FILE_MESSAGE,), "")
    for number, enum in enumerate(file.enum_type):
        yield (FILE_ENUM, number), enum.name
    for number, service in enumerate(file.service):
        yield (FILE_SERVICE, number), service.name
        for index, rpc in enumerate(service.method):
            yield (FILE_SERVICE, number, SERVICE_METHOD, index), f"{service.name}.{rpc.name}"


def message_places(
    messages: Sequence[DescriptorProto], path: tuple[int, ...], outer: str
) -> Iterator[tuple[tuple[int, ...], str]]:
    for number, message in enumerate(messages):
        if message.options.map_entry:
            continue
        here, name = (*path, number), outer + message.name
        yield here, name
        yield from message_places(message.nested_type, (*here, MESSAGE_NESTED), f"{name}.")
        for index, enum in enumerate(message.enum_type):
            yield (*here, MESSAGE_ENUM, index), f"{name}.{enum.name}"
