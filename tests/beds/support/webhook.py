"""A webhook and a heartbeat service: webhook.py ADDRESS PORT LOG. It logs each path, and the text of each message."""

import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    def record(self, text: str) -> None:
        is_known = "/gone" not in self.path
        if is_known:
            with open(sys.argv[3], "a") as log:
                log.write(f"{self.path} {text}\n")
        self.send_response(200 if is_known else 404)
        self.end_headers()

    def do_GET(self) -> None:
        self.record("alive")

    def do_POST(self) -> None:
        assert self.headers["Content-Type"] == "application/json"
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.record(json.loads(body)["text"])

    def log_message(self, *_: object) -> None:
        pass


ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
