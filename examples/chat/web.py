"""Serves the page of the chat. It has no login, so everybody is the same user."""

import json
import os
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import asdict
from pathlib import Path
from typing import Annotated

from chat import chat, entries, said, tokens
from fastapi import Body, FastAPI, Header, HTTPException
from fastapi.responses import FileResponse, StreamingResponse

from konik.sdk import Client, FailedPrecondition, NotFound, OpenForm, from_environment
from konik.sdk.agents import ToolApproval

USER = "ada"
KONIK_URL = os.environ.get("CHAT_KONIK_URL", "http://localhost:4023")
"""The cluster's HTTP address, as the browser reaches it."""

client = Client(**from_environment())
conversation = client.run(chat, f"chat-{USER}")


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncGenerator[None]:
    async with client:
        await client.start(chat.options(id=conversation.id, if_exists="use-running"), USER)
        yield


app = FastAPI(lifespan=lifespan)


@app.get("/")
def page() -> FileResponse:
    return FileResponse(Path(__file__).with_name("index.html"))


@app.post("/messages")
async def send(text: Annotated[str, Body(embed=True)]) -> None:
    await client.send(said, USER, text)


@app.get("/approvals")
async def open_approvals() -> list[OpenForm]:
    return await client.forms(conversation)


@app.post("/approvals/{id}")
async def decide(id: str, approval: ToolApproval) -> None:
    """The id keeps a repeated request from approving the agent's next call."""
    try:
        await client.answer(conversation, approval, user=USER, id=id)
    except (FailedPrecondition, NotFound) as error:
        raise HTTPException(409, error.message) from None


@app.get("/tokens")
async def address_of_tokens() -> str:
    """The browser reads the tokens from the cluster itself."""
    return await conversation.stream_url(tokens, KONIK_URL)


@app.get("/entries")
async def follow_entries(last_event_id: Annotated[str | None, Header()] = None) -> StreamingResponse:
    async def events() -> AsyncIterator[str]:
        async for entry in conversation.events(entries, after=last_event_id):
            yield f"id: {entry.cursor}\ndata: {json.dumps(asdict(entry.content))}\n\n"

    return StreamingResponse(events(), media_type="text/event-stream")
