#!/usr/bin/env python3
"""Times the opening and rotation of accounts for consumers on other machines, with grid, a shell script and Ansible.

Needs root and `tests/setup all`. GRID=PROGRAM selects the program to measure, and GRID_BASELINE=PROGRAM adds an earlier build.
"""

import argparse
import json
import sys
from collections import defaultdict
from pathlib import Path
from statistics import mean

from machines import PYTHON_TOOLS, REPOSITORY, Machines, Usage, install_python_tools

PEERS = REPOSITORY / "benches/accounts"
SERVERS = {"rabbitmq": "rabbitmq-server", "postgresql": "postgresql"}
ANSIBLE_PACKAGES = {"rabbitmq": "python3-requests", "postgresql": "python3-psycopg2"}
CLIENTS = "python3 postgresql-client amqp-tools"
VARIABLES = {"rabbitmq": "AMQP_URL", "postgresql": "DATABASE_URL"}

# The machine of each consumer.
Consumers = dict[str, str]


class Run:
    """One tool's pass through the rows, from an empty server. The server's machine is named after its kind."""

    def __init__(self, machines: Machines, kind: str, tool: str, hosts: list[str]) -> None:
        self.machines, self.kind, self.tool, self.hosts = machines, kind, tool, hosts
        self.is_grid = tool in machines.programs

    def grid(self, *arguments: str) -> list[str | Path]:
        return [self.machines.programs[self.tool], "--mesh", "mesh", *arguments]

    def reset(self) -> None:
        for host in [self.kind, *self.hosts]:
            self.machines.shell(host, (PEERS / "reset.sh").read_text())
        if not self.is_grid:
            return
        self.machines.run("rm", "-rf", "mesh")
        self.machines.run(self.machines.programs[self.tool], "init", "mesh")
        nodes = "".join(f"{name}.address = '{self.machines.addresses[name]}'\n" for name in [self.kind, *self.hosts])
        server = f"[services.server]\nnode = '{self.kind}'\nprovides.kind = '{self.kind}'\n"
        self.machines.write("mesh/mesh.toml", f"mesh.name = 'bench'\n[nodes]\n{nodes}{server}")
        self.machines.run(*self.grid("push", "--all"))

    def commands(self, consumers: Consumers, generation: int) -> list[list[str | Path]]:
        address = self.machines.addresses[self.kind]
        if self.tool == "script":
            return [["bash", PEERS / "script.sh", self.kind, address, str(generation), *(f"{name}@{host}" for name, host in consumers.items())]]
        if self.tool == "ansible":
            inventory = ",".join([self.kind, *sorted(set(consumers.values()))])
            variables = {"kind": self.kind, "address": address, "generation": generation, "consumers": consumers}
            return [[PYTHON_TOOLS / "ansible-playbook", "-i", inventory, "-e", json.dumps(variables), PEERS / "playbook.yml"]]
        push = self.grid("push", "--behind", "--parallel", self.machines.environment["ANSIBLE_FORKS"])
        if generation > 1:
            return [self.grid("rotate", *(f"server/{name}" for name in consumers)), push]
        for name, host in consumers.items():
            self.machines.append("mesh/mesh.toml", f"[services.{name}]\nnode = '{host}'\nconsumes = ['server']\nrun.main = ['sleep', 'infinity']\n")
        return [push]

    def read_urls(self, consumers: Consumers) -> list[str]:
        """The credentials that the running processes have."""
        urls = []
        for name, host in consumers.items():
            unit = f"grid.bench.{name}.main" if self.is_grid else f"peer.{name}"
            environment = f"/proc/$(systemctl show --value --property MainPID {unit})/environ"
            entry = self.machines.shell(host, f"systemctl is-enabled --quiet {unit}; grep -z ^{VARIABLES[self.kind]}= {environment}")
            urls.append(entry.rstrip("\0").partition("=")[2])
        return urls

    def expect_logins(self, urls: list[str], expected: str) -> None:
        answers = self.machines.run(PYTHON_TOOLS / "python", PEERS / "login.py", stdin="\n".join(urls)).split()
        if answers != [expected] * len(urls):
            sys.exit(f"after {self.tool}, {len(urls)} accounts on {self.kind} should be {expected}, but are: {answers}")

    def deploy(self, consumers: Consumers, generation: int) -> Usage:
        former = self.read_urls(consumers) if generation > 1 else []
        usage = self.machines.measure([self.kind, *set(consumers.values())], *self.commands(consumers, generation))
        self.expect_logins(self.read_urls(consumers), "open")
        if former:
            self.expect_logins(former, "closed")
        return usage

    def changes(self, count: int) -> dict[str, Usage]:
        self.reset()
        many = {f"app{number}": self.hosts[number % len(self.hosts)] for number in range(count)}
        return {
            "one new": self.deploy({"first": self.hosts[0]}, 1),
            f"{count} new": self.deploy(many, 1),
            f"{count} rotated": self.deploy(many, 2),
        }

    def rows(self, count: int) -> dict[str, Usage]:
        rows = self.changes(count)
        if self.is_grid:
            rows["probe"] = self.machines.measure([self.kind, *self.hosts], self.grid("status", "--probe", "--exit-code"))
        return rows


def start_server(machines: Machines, kind: str, has_peers: bool) -> None:
    machines.start(kind, f"{SERVERS[kind]} {ANSIBLE_PACKAGES[kind]}" if has_peers else SERVERS[kind])
    if kind == "rabbitmq":
        machines.shell(kind, "rabbitmq-plugins enable rabbitmq_management")
    else:
        machines.shell(kind, """
            cd /etc/postgresql/*/main
            echo "listen_addresses = '*'" >>postgresql.conf
            echo 'host all all samenet scram-sha-256' >>pg_hba.conf
            systemctl restart 'postgresql@*'
        """)  # fmt: skip


def print_medians(kind: str, row: str, runs: dict[str, list[Usage]]) -> None:
    medians = {tool: sorted(usages, key=lambda usage: usage.seconds)[len(usages) // 2] for tool, usages in runs.items()}
    for tool, (seconds, starts, cpu) in medians.items():
        hosts = cpu.keys() - {kind}
        print(f"{kind:10}  {row:10}  {tool:8}  {seconds:7.1f}  {medians['grid'].seconds / seconds:12.2f}  {cpu[kind]:10.2f}", end="")
        print(f"  {mean(cpu[host] for host in hosts):11.2f}  {mean(starts[host] for host in hosts):14.0f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kinds", nargs="+", choices=SERVERS, default=list(SERVERS))
    parser.add_argument("--consumers", type=int, default=20)
    parser.add_argument("--machines", type=int, help="the consumers' machines; default: one for each")
    parser.add_argument("--repetitions", type=int, default=3)
    parser.add_argument("--ansible-repetitions", type=int, default=1, help="each takes minutes")
    parser.add_argument("--peers", action=argparse.BooleanOptionalAction, default=True, help="also time the script and Ansible")
    arguments = parser.parse_args()
    install_python_tools("pika", "psycopg[binary]", *(["ansible==12.*"] if arguments.peers else []))
    with Machines.temporary() as machines:
        hosts = [f"host{number}" for number in range(arguments.machines or arguments.consumers)]
        for host in hosts:
            machines.start(host, CLIENTS)
        print("server      consumers   tool      seconds  grid's ratio  server CPU  CPU/machine  starts/machine")
        for kind in arguments.kinds:
            start_server(machines, kind, arguments.peers)
            results: dict[str, dict[str, list[Usage]]] = defaultdict(lambda: defaultdict(list))
            tools = [*machines.programs, "script"] * arguments.repetitions + ["ansible"] * arguments.ansible_repetitions
            for tool in (tool for tool in tools if arguments.peers or tool in machines.programs):
                for row, usage in Run(machines, kind, tool, hosts).rows(arguments.consumers).items():
                    results[row][tool].append(usage)
            for row, runs in results.items():
                print_medians(kind, row, runs)
            machines.bare("down", kind)


if __name__ == "__main__":
    main()
