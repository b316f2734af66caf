"""Answers with its version, and stores an upload for each query string.

Its streams last until the client leaves, and its download until the gate opens.
"""

import asyncio
import time
from pathlib import Path

VERSION = Path("version").read_bytes()
HEADERS = {"/events": [(b"content-type", b"text/event-stream")], "/download": [(b"content-length", b"15")]}

Path("from-start").write_text("the same in each version")
while Path("/srv/gates/start").exists():
    time.sleep(0.1)


async def application(scope, receive, send):
    await receive()
    if scope["query_string"]:
        Path(scope["query_string"].decode()).write_bytes(VERSION)
    if scope["type"] == "websocket":
        await send({"type": "websocket.accept"})
        tick = {"type": "websocket.send", "text": "tick"}
    else:
        await send({"type": "http.response.start", "status": 200, "headers": HEADERS.get(scope["path"], [])})
        tick = {"type": "http.response.body", "body": b"data: tick\n\n", "more_body": True}
    if scope["path"] == "/":
        await send({"type": "http.response.body", "body": VERSION})
        return
    departure = asyncio.ensure_future(receive())
    if scope["path"] == "/download":
        await send(tick)
        while Path("/srv/gates/download").exists() and not departure.done():
            await asyncio.sleep(0.1)
        await send({"type": "http.response.body", "body": b"end"})
        return
    while not departure.done():
        await send(tick)
        await asyncio.sleep(0.5)
