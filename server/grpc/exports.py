"""Serves Export: the node writes the file that `konik list` and `konik form export` write on the caller's machine."""

import shutil
from collections.abc import Callable
from contextlib import aclosing
from functools import partial
from pathlib import Path
from tempfile import TemporaryFile
from typing import Final

import grpc
from google.protobuf.message import Message

from konik.api.exports import export
from konik.api.exports.columns import ExportTooLarge
from konik.api.pb.exports_pb2 import DESCRIPTOR, ExportPiece, ExportRequest
from konik.cluster.gateway.router import Router
from konik.cluster.gateway.streams import body_of
from konik.cluster.replica.frontend import Call
from konik.cluster.store.copy_file import SPARE_BYTES
from konik.server.auth.callers import Caller, Listener, caller
from konik.server.grpc.server import Handlers
from konik.server.responses import RpcContext, handler, observed, write
from konik.statemachine.entry import Result, ok
from konik.statemachine.limits import admission
from konik.statemachine.rejection import Code, Rejection, failed_precondition, invalid

METHOD: Final = "Export"
PATH: Final = f"/{DESCRIPTOR.services_by_name['Exports'].full_name}/{METHOD}"

EXPORTS_MAX: Final = 4
ROWS_BYTES_MAX: Final = 256 << 20
PIECE_BYTES: Final = 1 << 18

_DISK_FACTOR: Final = 8
"""The temporary files of XLSX, in which a cell is XML, compared with the rows."""
_ELSEWHERE: Final = "Narrow the filter, or use `konik list --to` or `konik form export`"


class NodeExports:
    """The exports of all listeners of a node."""

    def __init__(self, serving: Router, data_dir: Path, reserve_bytes: Callable[[], int]) -> None:
        self._serving = serving
        self._directory = data_dir / "exports"
        self._reserve_bytes = reserve_bytes
        self._open: set[export.SpooledExport] = set()
        shutil.rmtree(self._directory, ignore_errors=True)  # A crash leaves users' values behind.

    def handlers(self, listener: Listener) -> Handlers:
        return {PATH: grpc.unary_stream_rpc_method_handler(handler(METHOD, partial(self._send, listener)))}

    async def _send(self, listener: Listener, raw: bytes, context: RpcContext) -> Result:
        by = await caller(context, listener)
        request = admission.read(ExportRequest, raw)
        if request.format not in request.Format.values() or request.WhichOneof("list") is None:
            raise invalid(f"an export needs answers or runs, and one of the formats {', '.join(request.Format.keys())}")
        if len(self._open) >= EXPORTS_MAX:
            raise Rejection(Code.RESOURCE_EXHAUSTED, f"this node is writing {EXPORTS_MAX} exports. Try again later")
        self._directory.mkdir(mode=0o700, exist_ok=True)
        with export.opened(request, self._directory) as opened:
            self._open.add(opened)
            try:
                await self._read(opened, by, context)
                await self._write(opened, context)
            except ExportTooLarge as error:
                raise failed_precondition(str(error)) from None
            except export.UnknownInput as error:
                raise invalid(str(error)) from None
            finally:
                self._open.remove(opened)
        return ok()

    async def _read(self, opened: export.SpooledExport, by: Caller, context: RpcContext) -> None:
        async def query(method: str, request: Message, kind: type[Message], last_first: bool) -> Message:
            call = Call(method, by.tenant, by.principal, last_first=last_first)
            checked = admission.canonical(type(request), request.SerializeToString())
            return kind.FromString(body_of(await observed(method, self._serving.query(call, checked, None))))

        async with aclosing(opened.read(query)) as pages:
            async for _ in pages:
                self._require_space(opened)
                await write(context, ExportPiece(rows=opened.rows))

    def _require_space(self, opened: export.SpooledExport) -> None:
        if opened.rows_bytes > ROWS_BYTES_MAX:
            raise ExportTooLarge(f"a node exports at most {ROWS_BYTES_MAX >> 20} MiB of rows. {_ELSEWHERE}")
        spare = shutil.disk_usage(self._directory).free - self._reserve_bytes() - SPARE_BYTES
        if _DISK_FACTOR * sum(other.rows_bytes for other in self._open) > spare:
            raise ExportTooLarge(f"the node has too little disk space for this export. {_ELSEWHERE}")

    async def _write(self, opened: export.SpooledExport, context: RpcContext) -> None:
        with TemporaryFile(dir=self._directory) as file:
            await opened.write(file)
            file.seek(0)
            while content := file.read(PIECE_BYTES):
                await write(context, ExportPiece(rows=opened.rows, content=content))
        await write(context, ExportPiece(rows=opened.rows, is_complete=True))
