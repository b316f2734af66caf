"""The observer: visitors that write and read over HTTPS, and a scan of a machine's listening ports."""

import http.client
import socket
import ssl
import threading
import time
from itertools import count

from checker import Checker, Violation
from events import FIRST_WRITE, PortScan, Read, Store, Visit, Write
from hosts import Hosts, address, run_on

# Longer than a balancer holds a request during a restart.
REQUEST_SECONDS = 90
ROW_INTERVAL = 0.5
UPLOAD_INTERVAL = 1.0
MAX_VISITS = 30


class Clients:
    def __init__(self, hosts: Hosts, checker: Checker) -> None:
        self.hosts = hosts
        self.checker = checker
        self.tls = ssl.create_default_context(cafile=hosts.bed / "root.pem")
        # Writers resume TLS 1.2 sessions, since a key exchange for every write would take a tenth of the bed's time.
        self.writer_tls = ssl.create_default_context(cafile=hosts.bed / "root.pem")
        self.writer_tls.maximum_version = ssl.TLSVersion.TLSv1_2
        self.sessions: dict[str, ssl.SSLSession | None] = {}
        self.numbers = count(FIRST_WRITE)
        # Each store that is being written, with a domain of its application.
        self.targets: dict[Store, str] = {}
        self.writers: dict[Store, threading.Thread] = {}
        self.streams: list[ssl.SSLSocket] = []
        self.stopped = threading.Event()

    def open_streams(self, domains: list[str]) -> None:
        """Replaces the event streams, which stay open until grid closes them."""
        while self.streams:
            self.streams.pop().close()
        for domain in domains:
            plain = socket.create_connection((address(self.hosts.records[domain]), 443), REQUEST_SECONDS)
            stream = self.tls.wrap_socket(plain, server_hostname=f"{domain}.example")
            self.streams.append(stream)
            stream.sendall(f"GET /events HTTP/1.1\r\nhost: {domain}.example\r\n\r\n".encode())
            if not stream.recv(4096).startswith(b"HTTP/1.1 200"):
                raise Violation(f"{domain} opens no event stream")

    def request(self, method: str, domain: str, path: str, host: int | None = None) -> tuple[str, str | None]:
        """Returns the body, and the error if the status is not 200."""
        name = f"{domain}.example"
        connection = http.client.HTTPConnection(name)
        try:
            plain = socket.create_connection((address(host or self.hosts.records[domain]), 443), 10)
            plain.settimeout(REQUEST_SECONDS)
            if method == "POST":
                secure = self.writer_tls.wrap_socket(plain, server_hostname=name, session=self.sessions.get(domain))
                self.sessions[domain] = secure.session
            else:
                secure = self.tls.wrap_socket(plain, server_hostname=name)
            connection.sock = secure
            connection.request(method, path)
            response = connection.getresponse()
            body = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return "", repr(error)
        finally:
            connection.close()
        return (body, None) if response.status == 200 else ("", f"{response.status} {' '.join(body.split())[:200]}")

    def write_to(self, targets: dict[Store, str]) -> None:
        """Each store has one writer, so that its writes have an order."""
        self.targets = targets
        for store in targets.keys() - self.writers.keys():
            self.writers[store] = threading.Thread(target=self.keep_writing, args=[store], daemon=True)
            self.writers[store].start()

    def keep_only(self, stores: set[Store]) -> None:
        self.targets = {store: domain for store, domain in self.targets.items() if store in stores}

    def await_write(self, store: Store) -> None:
        """Waits until a write that starts from now on is acknowledged."""
        start = time.monotonic()
        while not any(write.start > start and not write.error for write in self.checker.writes(store)):
            if time.monotonic() > start + REQUEST_SECONDS:
                raise Violation(f"{'/'.join(store)} accepts no write")
            time.sleep(ROW_INTERVAL)

    def keep_writing(self, store: Store) -> None:
        while not self.stopped.wait(ROW_INTERVAL if store[1] == "rows" else UPLOAD_INTERVAL):
            if domain := self.targets.get(store):
                self.checker.record(self.write(store, domain))

    def write(self, store: Store, domain: str) -> Write:
        number, start = next(self.numbers), time.monotonic()
        _, error = self.request("POST", domain, f"/{'/'.join(store)}/{number}")
        return Write(store, number, start, time.monotonic(), error)

    def read(self, store: Store, domain: str) -> Read:
        """Writes first, so that an application that accepts no write cannot pass."""
        write = self.write(store, domain)
        self.checker.record(write)
        start = time.monotonic()
        body, error = self.request("GET", domain, f"/{'/'.join(store)}")
        return Read(store, start, set(map(int, body.split())), write.error or error)

    def visit(self, domain: str, host: int, expected: set[str] | None, patience: float) -> Visit:
        deadline = time.monotonic() + patience
        while True:
            visit = self.collect_answers(domain, host, expected)
            if time.monotonic() > deadline or (not visit.error and expected in (None, visit.answers)):
                return visit
            time.sleep(1)

    def collect_answers(self, domain: str, host: int, expected: set[str] | None) -> Visit:
        answers: set[str] = set()
        for number in range(MAX_VISITS):
            body, error = self.request("GET", domain, "/version", host)
            if error:
                return Visit(domain, host, answers, error, expected)
            answers.add(body)
            if number > len(answers) and answers >= (expected or set()):
                break
        return Visit(domain, host, answers, None, expected)


def scan_ports(host: int) -> PortScan:
    listeners = run_on(host, "ss --no-header --listening --tcp --numeric").splitlines()
    open_ports = set()
    for port in {int(line.split()[3].rpartition(":")[2]) for line in listeners}:
        with socket.socket() as connection:
            connection.settimeout(0.3)
            if connection.connect_ex((address(host), port)) == 0:
                open_ports.add(port)
    return PortScan(host, open_ports)
