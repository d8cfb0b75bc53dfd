"""An OpenAI-compatible server on loopback, with the Chat Completions and the Responses API.

Its model follows the user's last message. `lookup 1, refund 2; lookup 3` asks for two rounds of tool calls, and the
answer then lists their results. A JSON object is answered with itself, and any other message is repeated back.
"""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import count
from threading import Thread
from typing import Any

OFFLINE = {
    "DO_NOT_TRACK": "1",
    "LANGCHAIN_TRACING_V2": "false",
    "LANGSMITH_TRACING": "false",
    "OPENAI_AGENTS_DISABLE_TRACING": "1",
    "PYDANTIC_AI_NO_BANNER": "1",
    "PYDANTIC_AI_NO_VERSION_CHECK": "1",
    "NO_PROXY": "127.0.0.1",
    "no_proxy": "127.0.0.1",
}
"""The environment in which no framework sends traces or telemetry."""

THINKING = "One moment. "


class ModelServer(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/v1"
        self.environment = OFFLINE | {"OPENAI_BASE_URL": self.url, "OPENAI_API_KEY": "none"}
        self.requests: list[list[tuple[str, str]]] = []
        """The conversation of each request, as roles and texts."""
        self.on_request: Callable[[dict[str, Any]], int | None] = lambda body: None
        """May return the status of an error."""
        self.on_piece: Callable[[str], None] = lambda piece: None
        """Is called before a piece of text is sent."""
        self.ids = count(1)

    def __enter__(self) -> "ModelServer":
        Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *error: object) -> None:
        self.shutdown()
        self.server_close()


def _conversation(body: dict[str, Any]) -> list[tuple[str, str]]:
    def text(content: Any) -> str:
        return "".join(each.get("text", "") for each in content) if isinstance(content, list) else content or ""

    items = [each for each in body.get("messages") or body["input"] if each.get("type") != "function_call"]
    return [(each.get("role", "tool"), text(each.get("content") or each.get("output"))) for each in items]


def _reply(conversation: list[tuple[str, str]]) -> tuple[str, list[tuple[str, str]]]:
    """Returns the text and the tool calls."""
    asked = max(number for number, (role, _) in enumerate(conversation) if role == "user")
    message, results = conversation[asked][1], [text for role, text in conversation[asked:] if role == "tool"]
    if message.startswith("{"):
        return message, []
    if not re.fullmatch(r"(\w+ \d+([,;] |$))+", message):
        return f"You said: {message}", []
    done = 0
    for step in message.split("; "):
        calls = [each.split() for each in step.split(", ")]
        if (done := done + len(calls)) > len(results):
            return THINKING, [(name, json.dumps({"order": order})) for name, order in calls]
    return " | ".join(results), []


class _Handler(BaseHTTPRequestHandler):
    server: ModelServer

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if status := self.server.on_request(body):
            self.send_error(status)
            return
        self.server.requests.append(conversation := _conversation(body))
        text, asked = _reply(conversation)
        calls = [(f"call_{next(self.server.ids)}", name, arguments) for name, arguments in asked]
        api = self._responses if self.path.endswith("/responses") else self._completions
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream" if body.get("stream") else "application/json")
        self.end_headers()
        with suppress(ConnectionError):  # The worker was killed.
            for event in api(f"id_{next(self.server.ids)}", text, calls, bool(body.get("stream"))):
                self.wfile.write(
                    (f"data: {json.dumps(event)}\n\n" if body.get("stream") else json.dumps(event)).encode()
                )

    def _pieces(self, text: str) -> Iterator[str]:
        for piece in re.findall(r"\S+\s*|\s+", text):
            self.server.on_piece(piece)
            yield piece

    def _completions(self, id: str, text: str, calls: list[tuple[str, ...]], streams: bool) -> Iterator[object]:
        tools = [
            {"index": index, "id": call, "type": "function", "function": {"name": name, "arguments": arguments}}
            for index, (call, name, arguments) in enumerate(calls)
        ]
        usage = {"prompt_tokens": 3, "completion_tokens": 2, "total_tokens": 5}
        head = {"id": id, "created": 1, "model": "local", "object": "chat.completion" + ".chunk" * streams}
        end = {"index": 0, "finish_reason": "tool_calls" if calls else "stop"}
        if not streams:
            message = {"role": "assistant", "content": text, "tool_calls": tools or None}
            yield head | {"choices": [end | {"message": message}], "usage": usage}
            return
        for piece in self._pieces(text):
            yield head | {"choices": [{"index": 0, "delta": {"role": "assistant", "content": piece}}]}
        for tool in tools:
            yield head | {"choices": [{"index": 0, "delta": {"tool_calls": [tool]}}]}
        yield head | {"choices": [end | {"delta": {}}], "usage": usage}

    def _responses(self, id: str, text: str, calls: list[tuple[str, ...]], streams: bool) -> Iterator[object]:
        content = [{"type": "output_text", "text": text, "annotations": []}]
        output = [
            {"type": "message", "id": f"msg_{id}", "role": "assistant", "status": "completed", "content": content}
        ]
        for call, name, arguments in calls:
            output.append({"type": "function_call", "call_id": call, "name": name, "arguments": arguments})
        usage = {"input_tokens": 3, "output_tokens": 2, "total_tokens": 5}
        usage |= {"input_tokens_details": {"cached_tokens": 0}, "output_tokens_details": {"reasoning_tokens": 0}}
        response = {"id": id, "object": "response", "model": "local", "status": "completed", "usage": usage}
        if not streams:
            yield response | {"output": output}
            return
        for piece in self._pieces(text):
            yield {"type": "response.output_text.delta", "delta": piece, "item_id": f"msg_{id}"}
        yield {"type": "response.completed", "response": response | {"output": output}}

    def log_message(self, format: str, *args: Any) -> None:
        pass
