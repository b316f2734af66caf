#!/usr/bin/env python3
"""Times a one-line change to the README's site: Django as `grid init` declares it, with its database and HTTPS.

Fails if a visitor's request fails, or if a version that dies after one second is not rolled back.
Needs root and `tests/setup all`. GRID=PROGRAM selects the program to measure, and GRID_BASELINE=PROGRAM adds an earlier build.
"""

import argparse
import http.client
import json
import socket
import ssl
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from machines import PYTHON_TOOLS, Machines, Usage, install_python_tools

PACKAGES = "ca-certificates dehydrated haproxy nftables postgresql python3-venv socat"
# Only gunicorn's workers import wsgi.py.
CRASH = "import os, threading\nthreading.Timer(1, os.kill, [os.getppid(), 9]).start()\n"


def start_authority(machines: Machines) -> None:
    """Starts Pebble, with the certificate api.pem, and writes its root to root.pem."""
    machines.start("ca", "pebble")
    address = machines.addresses["ca"]
    request = f"req -x509 -newkey rsa:2048 -nodes -subj /CN=acme -addext subjectAltName=IP:{address} -keyout api.key -out api.pem"
    machines.run("openssl", *request.split())
    settings = {
        "listenAddress": ":14000", "managementListenAddress": ":15000", "httpPort": 80, "tlsPort": 443,
        "certificate": "/etc/pebble.pem", "privateKey": "/etc/pebble.pem",
    }  # fmt: skip
    machines.shell("ca", "cat >/etc/pebble.pem", machines.run("cat", "api.pem", "api.key"))
    machines.shell("ca", "cat >/etc/pebble.json", json.dumps({"pebble": settings}))
    machines.shell("ca", "systemd-run -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 pebble -config /etc/pebble.json")
    machines.run("curl", "-fsS", "--retry", "6", "--retry-connrefused", "--cacert", "api.pem", "-o", "root.pem", f"https://{address}:15000/roots/0")


class Site:
    """A project and its machine, which are both named after the build that deploys them."""

    def __init__(self, machines: Machines, name: str) -> None:
        self.machines, self.name = machines, name
        self.domain = f"{name}.example"
        self.version = self.requests = 0
        self.tls = ssl.create_default_context(cafile=machines.directory / "root.pem")
        self.push: list[str | Path] = [machines.programs[name], "--mesh", name, "push", "--behind"]

    def create(self) -> None:
        machines, name = self.machines, self.name
        machines.start(name, PACKAGES)
        machines.shell("ca", f"echo {machines.addresses[name]} {self.domain} >>/etc/hosts")
        machines.shell(name, "cat >/usr/local/share/ca-certificates/acme.crt; update-ca-certificates", machines.run("cat", "api.pem"))
        (machines.directory / name).mkdir()
        machines.run(PYTHON_TOOLS / "django-admin", "startproject", "shop", name)
        self.change()
        machines.run(machines.programs[name], "init", name, "--name", "shop", "--host", machines.addresses[name], "--domain", self.domain)
        declaration = machines.directory / name / "mesh.toml"
        acme = f"https://{machines.addresses['ca']}:14000/dir"
        declaration.write_text(declaration.read_text().replace("\nweb = { ", f"\nweb = {{ acme = '{acme}', "))
        machines.run(*self.push)

    def change(self) -> None:
        self.version += 1
        imports = "from django.http import HttpResponse\nfrom django.urls import path\n"
        self.machines.write(f"{self.name}/shop/urls.py", f'{imports}urlpatterns = [path("", lambda request: HttpResponse("{self.version}"))]\n')

    def expect_version(self, *versions: int) -> None:
        connection = http.client.HTTPConnection(self.domain)
        plain = socket.create_connection((self.machines.addresses[self.name], 443), timeout=60)
        with self.tls.wrap_socket(plain, server_hostname=self.domain) as connection.sock:
            connection.request("GET", "/")
            response = connection.getresponse()
            body = response.read()
        if response.status != 200 or int(body) not in versions:
            sys.exit(f"{self.domain} answered with {response.status} {body[:80]!r}, instead of a version in {versions}")
        self.requests += 1

    @contextmanager
    def visited(self) -> Iterator[None]:
        has_ended = threading.Event()

        def visit() -> None:
            while not has_ended.wait(0.1):
                self.expect_version(self.version - 1, self.version)

        with ThreadPoolExecutor(1) as pool:
            visitor = pool.submit(visit)
            try:
                yield
            finally:
                has_ended.set()
            visitor.result()

    def deploy(self) -> Usage:
        self.change()
        with self.visited():
            usage = self.machines.measure([self.name], self.push)
            # The temporary instance may still be stopping, which must neither fail a request nor slow the next run.
            self.machines.shell(self.name, "while systemctl list-jobs | grep -q grid-overlap; do sleep 0.1; done")
        self.expect_version(self.version)
        return usage

    def deploy_crash(self) -> None:
        self.change()
        self.machines.append(f"{self.name}/shop/wsgi.py", CRASH)
        self.machines.run(*self.push, code=4)
        self.expect_version(self.version - 1)


def compare(sites: list[Site], milliseconds: int, repetitions: int) -> None:
    runs: dict[str, list[Usage]] = {site.name: [] for site in sites}
    for site in sites * repetitions:
        site.machines.links[site.name].round_trip = milliseconds / 1000
        runs[site.name].append(site.deploy())
    medians = {name: sorted(usages, key=lambda usage: usage.seconds)[repetitions // 2] for name, usages in runs.items()}
    for name, (seconds, starts, cpu) in medians.items():
        print(f"{milliseconds:7} ms  {name:8}  {seconds:7.2f}  {medians['grid'].seconds / seconds:12.2f}  {cpu[name]:11.2f}  {starts[name]:6}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--round-trips", type=int, nargs="+", default=[0, 50], metavar="MILLISECONDS")
    parser.add_argument("--repetitions", type=int, default=5)
    arguments = parser.parse_args()
    install_python_tools("django==5.2.*")
    with Machines.temporary() as machines:
        start_authority(machines)
        sites = [Site(machines, name) for name in machines.programs]
        for site in sites:
            site.create()
        print("round trip  build     seconds  grid's ratio  machine CPU  starts")
        for milliseconds in arguments.round_trips:
            compare(sites, milliseconds, arguments.repetitions)
        print(f"none of {sum(site.requests for site in sites)} requests failed")
        sites[0].deploy_crash()
        print("a version that died after one second failed its push, and the previous one serves")


if __name__ == "__main__":
    main()
