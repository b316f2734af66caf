"""Sends GETs on new connections and POSTs on a kept one, without retries, until a file exists.

    web_load.py ADDRESS DOMAIN ROOT_CERTIFICATE STOP_FILE [PATH]

Prints a line for each request: its seconds, and its body or `FAILED` with the cause.
"""

import http.client
import os
import socket
import ssl
import sys
import threading
import time

address, domain, root, stop = sys.argv[1:5]
path = sys.argv[5] if sys.argv[5:] else "/"
context = ssl.create_default_context(cafile=root)


class Connection(http.client.HTTPConnection):
    def connect(self):
        self.sock = context.wrap_socket(socket.create_connection((address, 443), 90), server_hostname=domain)


def send(method):
    connection = Connection(domain)
    while not os.path.exists(stop):
        started = time.monotonic()
        try:
            connection.request(method, path, body="visit" if method == "POST" else None)
            response = connection.getresponse()
            body = response.read().decode().strip()
            result = body if response.status == 200 else f"FAILED {method} {response.status}"
        except (OSError, http.client.HTTPException) as error:
            result = f"FAILED {method} {error!r}"
            connection.close()
        os.write(1, f"{time.monotonic() - started:.2f} {result}\n".encode())
        if method == "GET":
            connection.close()
        time.sleep(0.1)


for method in ["GET", "POST", "POST"]:
    threading.Thread(target=send, args=[method]).start()
