"""A slow network link, since not every kernel has netem."""

import asyncio
import contextlib
import socket
import threading
import time

BYTES_PER_SECOND = 50e6 / 8


class Link:
    """A TCP proxy with latency, and one rate limit for all uploads. It counts connections, and the bytes of both directions."""

    def __init__(self, upstream: int, host: str = "127.0.0.1") -> None:
        self.upstream = upstream
        self.host = host
        self.round_trip = 0.05
        self.connections = 0
        self.bytes = 0
        self.busy_until = 0.0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self.listener.getsockname()[1]
        threading.Thread(target=lambda: asyncio.run(self.serve()), daemon=True).start()

    async def serve(self) -> None:
        server = await asyncio.start_server(self.connect, sock=self.listener)
        await server.serve_forever()

    async def connect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        await asyncio.sleep(self.round_trip)  # the TCP handshake
        far_reader, far_writer = await asyncio.open_connection(self.host, self.upstream)
        await asyncio.gather(
            self.forward(reader, writer, far_writer, is_upload=True),
            self.forward(far_reader, far_writer, writer, is_upload=False),
        )

    async def forward(
        self, source: asyncio.StreamReader, back: asyncio.StreamWriter, target: asyncio.StreamWriter, is_upload: bool
    ) -> None:
        in_flight: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

        async def deliver() -> None:
            while True:
                due, data = await in_flight.get()
                await asyncio.sleep(due - time.monotonic())
                if not data or target.is_closing():
                    target.close()
                    return
                target.write(data)

        delivery = asyncio.create_task(deliver())
        target.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError):
            while data := await source.read(65536):
                back.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
                self.bytes += len(data)
                sent = time.monotonic()
                if is_upload:
                    sent = self.busy_until = max(sent, self.busy_until) + len(data) / BYTES_PER_SECOND
                in_flight.put_nowait((sent + self.round_trip / 2, data))
                # The link's queue holds one round trip.
                await asyncio.sleep(sent - time.monotonic() - self.round_trip)
        in_flight.put_nowait((time.monotonic() + self.round_trip / 2, b""))
        await delivery
