"""Answers with its version. Its event stream and its WebSocket last until the client leaves."""

import asyncio
from pathlib import Path

VERSION = Path("version").read_bytes()


async def application(scope, receive, send):
    await receive()
    if scope["type"] == "websocket":
        await send({"type": "websocket.accept"})
        tick = {"type": "websocket.send", "text": "tick"}
    else:
        await send({"type": "http.response.start", "status": 200})
        tick = {"type": "http.response.body", "body": b"data: tick\n\n", "more_body": True}
    if scope["path"] == "/":
        await send({"type": "http.response.body", "body": VERSION})
        return
    departure = asyncio.ensure_future(receive())
    while not departure.done():
        await send(tick)
        await asyncio.sleep(0.5)
