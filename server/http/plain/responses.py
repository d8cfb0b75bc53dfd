"""Builds responses. Every error is a problem details object of RFC 9457."""

import json
import math
from collections.abc import Mapping
from http import HTTPStatus

from starlette.responses import Response

from konik.api.programs.http_routes import JSON, PROBLEM_JSON
from konik.server.http.calls import HEADERS, HTTP_STATUS, CallRefused
from konik.server.responses import STATUS_CODES
from konik.statemachine.entry import Result, refused
from konik.statemachine.rejection import Code, RefusalTag, fields_of, remark_on


def _status_of(result: Result) -> HTTPStatus:
    """Unlike Connect's statuses, these must tell a client without generated code whether to retry."""
    match result.code:
        case Code.FAILED_PRECONDITION if result.body == RefusalTag.REUSED_KEY:
            return HTTPStatus.UNPROCESSABLE_ENTITY
        case Code.RESOURCE_EXHAUSTED if result.body == RefusalTag.TOO_LARGE:
            return HTTPStatus.REQUEST_ENTITY_TOO_LARGE
        case Code.FAILED_PRECONDITION:
            return HTTPStatus.CONFLICT
        case Code.ABORTED:  # This includes an unknown outcome.
            return HTTPStatus.SERVICE_UNAVAILABLE
    return HTTPStatus(HTTP_STATUS[STATUS_CODES[int(result.code)]])


class Problem(Exception):
    """The request is refused. Without a `status`, the result decides it."""

    def __init__(self, result: Result, status: HTTPStatus | None = None, **headers: str) -> None:
        super().__init__(result.message)
        self.result, self.status, self._headers = result, status or _status_of(result), headers

    @classmethod
    def of(cls, code: Code, message: str, status: HTTPStatus | None = None, **headers: str) -> Problem:
        return cls(refused(code, message), status, **headers)

    @classmethod
    def of_call(cls, call: CallRefused) -> Problem:
        return cls.of(Code[call.code.name], call.message, call.status, **call.headers)

    @property
    def is_transient(self) -> bool:
        return self.status is HTTPStatus.TOO_MANY_REQUESTS or self.status >= HTTPStatus.SERVICE_UNAVAILABLE

    def response(self) -> Response:
        result, headers = self.result, {**HEADERS, **self._headers}
        content: dict[str, object] = {
            "title": self.status.phrase,
            "status": self.status.value,
            "detail": result.message,
            "code": result.code.name.lower(),
        }
        if fields := fields_of(result.code, result.body):
            content["errors"] = [{"pointer": path, "detail": remark_on(what)} for path, what in fields.items()]
        if self.is_transient:
            headers["retry-after"] = str(math.ceil(result.retry_ms / 1000) or 1)
        if result.code is Code.UNAUTHENTICATED:
            headers["www-authenticate"] = "Bearer"
        return Response(json.dumps(content), self.status, headers, PROBLEM_JSON)


def success(content: Mapping[str, object], status: HTTPStatus = HTTPStatus.OK, **headers: str) -> Response:
    return Response(json.dumps(content, ensure_ascii=False), status, {**HEADERS, **headers}, JSON)


def success_with(content: Mapping[str, object], key: str, text: str, **headers: str) -> Response:
    """Like `success`, with a last member that is JSON already, and may be too large to parse on the event loop."""
    body = f'{json.dumps(content, ensure_ascii=False).removesuffix("}")}, "{key}": {text}}}'
    return Response(body, HTTPStatus.OK, {**HEADERS, **headers}, JSON)


def no_content() -> Response:
    return Response(status_code=HTTPStatus.NO_CONTENT, headers=HEADERS)
