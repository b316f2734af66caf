#!/usr/bin/env python3
"""Times a one-line change to a Django project on bare machines behind HAProxy, with grid, a shell script and Ansible.

Needs root and `tests/setup all`. GRID=PROGRAM selects the program to measure, and GRID_BASELINE=PROGRAM adds an earlier
build. A second scenario adds a build that waits for 20 s.
"""

import argparse
import json
import os
import shutil
import socket
import statistics
import subprocess
import sys
import threading
import time
import urllib.request
from pathlib import Path
from typing import NamedTuple

from machines import (
    BARE,
    BARE_SCRIPT,
    PID_MAX,
    PYTHON_TOOLS,
    REPOSITORY,
    Machines,
    install_python_tools,
)

PEERS = REPOSITORY / "benches/deploy"
PORTS = {"grid": 8001, "script": 8002, "ansible": 8003, "baseline": 8004}
REQUIREMENTS = ["django==5.2.*", "gunicorn"]
INSTALL = [["python3", "-m", "venv", "venv"], ["venv/bin/pip", "install", "-qr", "requirements.txt"]]
COLLECT = ["venv/bin/python", "manage.py", "collectstatic", "--noinput"]
SLOW_BUILD = ["sleep", "20"]
BALLAST = ["sh", "-c", "mkdir ballast && cd ballast && seq 12000 | xargs touch"]


class Result(NamedTuple):
    seconds: float
    logins: int
    most_logins: int
    drained: float
    cpu_seconds: float
    # These two are for each machine, with its share of the balancer's.
    machine_starts: float
    machine_cpu_seconds: float


def busy_seconds() -> float:
    """The CPU time of this computer, which runs the controller and every machine."""
    user, nice, system = Path("/proc/stat").read_text().split()[1:4]
    return (int(user) + int(nice) + int(system)) / os.sysconf("SC_CLK_TCK")


class Bed(Machines):
    """The machines and the project."""

    version = 0

    def create_project(self) -> None:
        subprocess.run([BARE_SCRIPT, "wheels", *REQUIREMENTS], env={**os.environ, "BM_DIR": str(BARE)}, check=True)
        install_python_tools(REQUIREMENTS[0])
        self.run(PYTHON_TOOLS / "django-admin", "startproject", "shop")
        self.write("shop/requirements.txt", "\n".join(REQUIREMENTS))
        with (self.directory / "shop/shop/settings.py").open("a") as settings:
            settings.write('ALLOWED_HOSTS = ["*"]\nSTATIC_ROOT = BASE_DIR / "static"\n')

    def change(self) -> None:
        self.version += 1
        view = f'lambda request: HttpResponse("v{self.version}")'
        self.write("shop/shop/urls.py", f'from django.http import HttpResponse\nfrom django.urls import path\nurlpatterns = [path("", {view})]\n')

    def boot(self, count: int) -> None:
        self.start("edge", "haproxy socat python3")
        for number in range(count):
            self.provision(f"web{number}")
        config = "global\n stats socket /run/haproxy/admin.sock level admin\n stats socket ipv4@*:9999\n server-state-file /run/haproxy/state\n"
        config += "defaults\n mode http\n load-server-state-from-file global\n timeout connect 2s\n timeout client 30s\n timeout server 30s\n"
        for tool, port in PORTS.items():
            config += f"backend {tool}\n" + "".join(f" server {name} {self.addresses[name]}:{port} check\n" for name in self.hosts(count))
        self.bare("at", "edge", "sh", "-c", 'echo "$0" >/etc/haproxy/haproxy.cfg; systemctl restart haproxy', config + "frontend http\n bind :80")

    def provision(self, name: str) -> None:
        self.start(name, "python3-venv rsync")
        for tool in ["script", "ansible"]:
            unit = f"[Service]\nWorkingDirectory=/srv/{tool}/current\nExecStart=/srv/{tool}/current/venv/bin/gunicorn -b :{PORTS[tool]} shop.wsgi"
            self.bare("at", name, "sh", "-c", f'mkdir -p /srv/{tool}/releases; echo "$0" >/etc/systemd/system/{tool}.service', unit)

    def hosts(self, count: int) -> list[str]:
        return list(self.addresses)[1 : count + 1]

    def command(self, tool: str, count: int, build: list[list[str]]) -> list[str | Path]:
        hosts, port = self.hosts(count), PORTS[tool]
        if tool == "script":
            wait = SLOW_BUILD[1] if SLOW_BUILD in build else ""
            return ["env", f"BUILD_SECONDS={wait}", "bash", PEERS / "script.sh", str(port), tool, *hosts]
        if tool == "ansible":
            variables = f"stamp={self.version} listen={port} half={(count + 1) // 2} source={self.directory}/shop"
            return [PYTHON_TOOLS / "ansible-playbook", "-i", ",".join(hosts) + ",", "-e", variables, PEERS / "playbook.yml"]
        if not (self.directory / tool).exists():
            self.run(self.programs[tool], "init", tool)
        shutil.copytree(self.directory / "shop", self.directory / tool / "shop", dirs_exist_ok=True)
        keys = f"build = {json.dumps(build)}\ndependencies = {{ inputs = ['requirements.txt'], output = 'venv', build = {json.dumps(INSTALL)} }}"
        nodes = "".join(f"{name}.address = '{self.addresses[name]}'\n" for name in ["edge", *hosts])
        self.write(f"{tool}/mesh.toml", f"""
            mesh.name = '{tool}'
            [nodes]
            {nodes}
            [services.proxy]
            node = 'edge'
            apply = ['true']
            [services.app]
            nodes = {hosts}
            files = [{{ path = '.', source = 'shop/' }}]
            {keys}
            assets = ['static/']
            run.web = {{ command = ['venv/bin/gunicorn', 'shop.wsgi'], socket = {port} }}
            check.http = 'http://127.0.0.1:{port}/'
            drain = {{ via = 'proxy', haproxy = '{tool}' }}
            rollout.waves = [1, '50%']
        """)  # fmt: skip
        return [self.programs[tool], "--mesh", tool, "push", "--behind"]

    def count_drained(self, tool: str) -> int:
        with socket.create_connection((self.addresses["edge"], 9999), timeout=10) as connection:
            connection.sendall(f"show stat {tool} 4 -1\n".encode())
            return sum(",DRAIN" in line or ",MAINT" in line for line in connection.makefile())

    def deploy(self, tool: str, count: int, build: list[list[str]]) -> Result:
        self.change()
        command, drained, has_ended = self.command(tool, count, build), 0.0, threading.Event()

        def observe() -> None:
            nonlocal drained
            last = time.monotonic()
            while not has_ended.wait(0.05):
                servers, now = self.count_drained(tool), time.monotonic()
                drained, last = drained + servers * (now - last), now

        for link in self.links.values():
            link.connections = 0
        before = {name: self.read_usage(name) for name in ["edge", *self.hosts(count)]}
        threading.Thread(target=observe, daemon=True).start()
        started, busy = time.monotonic(), busy_seconds()
        self.run(*command)
        seconds, busy = time.monotonic() - started, busy_seconds() - busy
        has_ended.set()
        starts, cpu_seconds = 0, 0.0
        for name, (first_id, first_seconds) in before.items():
            last_id, last_seconds = self.read_usage(name)
            starts, cpu_seconds = starts + (last_id - first_id - 1) % PID_MAX, cpu_seconds + last_seconds - first_seconds
        self.close_connections()
        for name in self.hosts(count):
            page = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{self.addresses[name]}:{PORTS[tool]}/", timeout=30)
            if page.read().decode() != f"v{self.version}":
                sys.exit(f"{tool} did not deploy to {name}")
        logins = [link.connections for link in self.links.values()]
        return Result(seconds, sum(logins), max(logins), drained / count, busy, starts / count, cpu_seconds / count)


def measure(bed: Bed, tools: list[str], count: int, build: list[list[str]], repetitions: int) -> dict[str, Result]:
    """Prints and returns the median run of each tool."""
    runs: dict[str, list[Result]] = {tool: [] for tool in tools}
    for tool in tools * repetitions:
        runs[tool].append(bed.deploy(tool, count, build))
    medians = {tool: sorted(results)[len(results) // 2] for tool, results in runs.items()}
    for tool, (seconds, logins, most, drained, cpu, starts, machine_cpu) in medians.items():
        ratio = medians["grid"].seconds / seconds
        print(f"{count:8}  {tool:8}  {seconds:7.1f}  {cpu:5.1f}  {logins:6}  {most:11}  {drained:7.1f}  {ratio:12.2f}", end="")
        print(f"  {starts:14.0f}  {machine_cpu:11.2f}", flush=True)
    return medians


def compare(bed: Bed, sizes: list[int], repetitions: int, is_brief: bool) -> None:
    tools = ["script", "ansible", *bed.programs]
    print("machines  tool      seconds    CPU  logins  most to one  drained  grid's ratio  starts/machine  CPU/machine")
    for count in sizes:
        for tool in tools:
            bed.deploy(tool, count, [COLLECT])
        medians = measure(bed, tools, count, [COLLECT], repetitions)
    print(f"with a build that waits {SLOW_BUILD[1]} s:")
    measure(bed, ["script", *bed.programs], count, [COLLECT, SLOW_BUILD], 1)
    if is_brief:
        return
    for link in bed.links.values():
        link.round_trip = 0.35
    print(f"round trips in sequence: {(bed.deploy('grid', count, [COLLECT]).seconds - medians['grid'].seconds) / 0.3:.0f}")
    for link in bed.links.values():
        link.round_trip = 0.05
    drained = statistics.mean(bed.deploy("grid", count, [COLLECT, BALLAST]).drained for _ in range(2))
    print(f"drained with 12,000 more built files: {drained:.1f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--machines", type=int, nargs="+", default=[1, 3, 10])
    parser.add_argument("--repetitions", type=int, default=3)
    parser.add_argument("--brief", action="store_true", help="only compare the tools")
    arguments = parser.parse_args()
    install_python_tools("ansible-core==2.19.*")
    with Bed.temporary() as bed:
        bed.create_project()
        bed.boot(max(arguments.machines))
        compare(bed, sorted(arguments.machines), arguments.repetitions, arguments.brief)


if __name__ == "__main__":
    main()
