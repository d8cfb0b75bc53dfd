"""An MCP server on stdio. It appends each call to the file that its argument names."""

import sys

from mcp.server.mcpserver import Image, MCPServer

server = MCPServer("shop", log_level="CRITICAL")


def note(effect):
    with open(sys.argv[1], "a") as file:
        print(effect, file=file)
    return effect


@server.tool()
def stock(item: str) -> dict[str, int]:
    return {note(f"stock {item}"): 3}


@server.tool()
def photo():
    return [note("photo"), Image(data=b"\xff", format="png")]


@server.tool()
def broken() -> str:
    raise ValueError(note("broken"))


@server.tool()
def order() -> str:
    return note("order")


server.run()
