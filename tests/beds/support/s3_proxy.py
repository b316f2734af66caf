#!/usr/bin/env python3
"""An HTTP proxy on loopback for an S3 server. Prints each request, and can add latency or lose responses."""

import argparse
import http.client
import itertools
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("port", type=int)
parser.add_argument("server_port", type=int)
parser.add_argument("--round-trip-ms", type=int, default=0)
parser.add_argument("--lose-every", type=int, help="lose the response to every Nth PUT, after the server applied it")
options = parser.parse_args()
puts = itertools.count(1)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def setup(self) -> None:
        super().setup()
        time.sleep(options.round_trip_ms / 1000)  # the TCP handshake

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        server = http.client.HTTPConnection("127.0.0.1", options.server_port, timeout=60)
        try:
            server.request(self.command, self.path, body, dict(self.headers))
            response = server.getresponse()
            content = response.read()
        except OSError:
            self.close_connection = True
            return
        finally:
            server.close()
        is_lost = self.command == "PUT" and options.lose_every and next(puts) % options.lose_every == 0
        sys.stdout.write(f"{self.command} {self.path} {len(body) + len(content)} {'lost' if is_lost else response.status}\n")
        sys.stdout.flush()
        if is_lost:
            self.close_connection = True
            return
        time.sleep(options.round_trip_ms / 1000)
        self.send_response_only(response.status)
        for name, value in response.getheaders():
            if name.lower() not in ("content-length", "transfer-encoding"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_POST = do_DELETE = forward


ThreadingHTTPServer.request_queue_size = 64
ThreadingHTTPServer(("127.0.0.1", options.port), Handler).serve_forever()
