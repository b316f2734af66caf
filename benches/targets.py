#!/usr/bin/env python3
"""Measures the commands that users run most often, and prints each figure against its target. Exits with 1 after a miss.

Needs root, npm with its registry, and `tests/setup all`. The machines are bare, with a 50 ms round trip.
"""

import argparse
import os
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import accounts
import deploy
from machines import Machines, install_python_tools
from node_project import NodeSite
from plan import Mesh

MAX_SLOWDOWN = 1.05
RECORD_COMMANDS = ["status", "push --behind", "run app0 -- true", "restart app0 --dry-run"]


class Figure(NamedTuple):
    """The runs of this build and of its peer, in seconds. The target limits the ratio or the difference of their medians."""

    work: str
    own: list[float]
    peer_name: str
    peer: list[float]
    target: float
    is_difference: bool = False

    def report(self) -> bool:
        own, peer = statistics.median(self.own), statistics.median(self.peer)
        value, unit = (own - peer, " s") if self.is_difference else (own / peer, "× ")
        is_met = value <= self.target
        print(f"{self.work:38}{own:7.2f} s  {self.peer_name:9}{peer:7.2f} s  {value:6.2f}{unit}{self.target:6.2f}{unit}", end="")
        print("  met" if is_met else "  MISSED", flush=True)
        return is_met


def against_baseline(work: str, runs: dict[str, list[float]], target: float = MAX_SLOWDOWN) -> Figure:
    return Figure(work, runs["grid"], "baseline", runs["baseline"], target)


def measure_node(options: argparse.Namespace) -> Iterator[Figure]:
    runs: dict[str, list[float]] = defaultdict(list)
    with Machines.temporary() as machines:
        site = None
        for tool in ["baseline", "grid"] * options.repetitions:
            if site:
                machines.bare("down", site.name)
            site = NodeSite(machines, tool)
            runs[tool].append(site.grid("push", "--all").seconds)
        yield against_baseline("Node: the first push", runs, 0.6)
        assert site
        site.install_script()
        for _ in range(options.repetitions):
            runs["deploy"].append(site.deploy().seconds)
            runs["script"].append(site.deploy_with_script().seconds)
            site.require_clean_libraries()
            runs["restart"].append(site.grid("restart", "app").seconds)
            runs["rollback"].append(site.roll_back().seconds)
    yield Figure("Node: a one-line deploy", runs["deploy"], "script", runs["script"], 0.5)
    for command in ["rollback", "restart"]:
        yield Figure(f"Node: a {command}", runs[command], "deploy", runs["deploy"], 1)


def measure_accounts(options: argparse.Namespace) -> Iterator[Figure]:
    install_python_tools("pika", "psycopg[binary]")
    with Machines.temporary() as machines:
        machines.start("host", accounts.CLIENTS)
        for kind in options.kinds:
            accounts.start_server(machines, kind, has_peers=False)
            rows: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
            for tool in [*machines.programs] * options.repetitions:
                for row, usage in accounts.Run(machines, kind, tool, ["host"]).changes(20).items():
                    rows[row][tool].append(usage.seconds)
            yield from (against_baseline(f"Accounts: {kind}, {row}", runs) for row, runs in rows.items())
            machines.bare("down", kind)


def measure_deploy(options: argparse.Namespace) -> Iterator[Figure]:
    runs: dict[str, list[float]] = defaultdict(list)
    with deploy.Bed.temporary() as bed:
        bed.create_project()
        bed.boot(options.machines)
        # The first deploy installs the libraries.
        for tool in [*bed.programs] * (1 + options.repetitions):
            runs[tool].append(bed.deploy(tool, options.machines, [deploy.COLLECT]).seconds)
    yield against_baseline(f"Django on {options.machines} machines", {tool: seconds[1:] for tool, seconds in runs.items()})


def measure_files(options: argparse.Namespace) -> Iterator[Figure]:
    runs: dict[str, list[float]] = defaultdict(list)
    with Machines.temporary() as machines:
        machines.start("host", "rsync")
        machines.shell("host", "echo MaxStartups 100 >>/etc/ssh/sshd_config; systemctl restart ssh")
        names = [f"m{number}" for number in range(64)]
        for tool, program in machines.programs.items():
            machines.run(program, "init", tool)
            nodes = "".join(f"{name} = {{ address = '{machines.addresses['host']}', root = '/srv/{tool}/{name}' }}\n" for name in names)
            service = f"[services.app]\nnodes = {names}\nfiles = [{{ path = '.', source = 'app/' }}]\n"
            machines.write(f"{tool}/mesh.toml", f"mesh.name = '{tool}'\ndefaults.firewall = false\n[nodes]\n{nodes}{service}")
        for tool in [*machines.programs] * (1 + options.repetitions):
            for number in range(20):
                machines.write(f"{tool}/app/{number}", os.urandom(1640).hex())
            runs[tool].append(machines.measure([], [machines.programs[tool], "--mesh", tool, "push", "--behind"]).seconds)
            if machines.shell("host", f"cat /srv/{tool}/m*/current/services/app/19") != machines.run("cat", f"{tool}/app/19") * len(names):
                sys.exit(f"{tool} did not deliver the files")
    yield against_baseline("20 files on 64 machines", {tool: seconds[1:] for tool, seconds in runs.items()})


def measure_record(options: argparse.Namespace) -> Iterator[Figure]:
    """The baseline has no deployed record, so the difference is an upper limit of its cost. The machines are local."""
    keys = "files = [{{ path = 'port', content = '{0}' }}]\nenv.NUMBER = '{0}'\napply = ['true']\n"
    services = "".join(f"[services.app{number}]\nnode = 'm{number}'\n{keys.format(number)}" for number in range(options.record_machines))
    with tempfile.TemporaryDirectory(dir="/dev/shm") as own, tempfile.TemporaryDirectory(dir="/dev/shm") as other:
        meshes = [Mesh(str(options.program), Path(own)), Mesh(str(options.baseline), Path(other))]
        for mesh in meshes:
            mesh.declare(options.record_machines, services)
            mesh.grid("push", "--all")
        for command in RECORD_COMMANDS:
            runs: list[list[float]] = [[], []]
            for mesh, seconds in [*zip(meshes, runs, strict=True)] * options.repetitions:
                started = time.monotonic()
                mesh.grid(*command.split())
                seconds.append(time.monotonic() - started)
            yield Figure(f"Record: {command}", runs[0], "baseline", runs[1], 0.1, is_difference=True)


PARTS: dict[str, Callable[[argparse.Namespace], Iterator[Figure]]] = {
    "node": measure_node,
    "accounts": measure_accounts,
    "deploy": measure_deploy,
    "files": measure_files,
    "record": measure_record,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda path: Path(path).resolve())
    parser.add_argument("baseline", type=lambda path: Path(path).resolve(), help="grid 0.2.0")
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--repetitions", type=int, default=3)
    parser.add_argument("--kinds", nargs="+", choices=accounts.SERVERS, default=["postgresql"], help="of the part `accounts`")
    parser.add_argument("--machines", type=int, default=10, help="of the part `deploy`")
    parser.add_argument("--record-machines", type=int, default=1000, help="of the part `record`")
    options = parser.parse_args()
    os.environ.update(GRID=str(options.program), GRID_BASELINE=str(options.baseline))
    print(f"{'work':38}{'grid':>9}  {'peer':18}  {'result':>8}{'target':>8}")
    results = [figure.report() for part in options.parts for figure in PARTS[part](options)]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
