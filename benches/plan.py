#!/usr/bin/env python3
"""Compares the time of `grid plan` on a mesh with its time on one that is ten times as large.

The last rows time the refusal of 200,000 unknown keys.

GRID=PROGRAM selects the program to measure, and GRID_BASELINE=PROGRAM adds an earlier build.
"""

import argparse
import contextlib
import os
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parent.parent
TIMEOUT_SECONDS = 1800


class Mesh:
    """A declaration with local machines, and a store of its own."""

    def __init__(self, program: str, directory: Path) -> None:
        self.program, self.directory = program, directory
        self.grid("init", ".")

    def grid(self, *arguments: str) -> None:
        subprocess.run(
            [self.program, *arguments],
            cwd=self.directory,
            env={"PATH": os.environ["PATH"], "HOME": str(self.directory)},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            check=True,
            timeout=TIMEOUT_SECONDS,
        )

    def declare(self, machines: int, services: str) -> None:
        text = "mesh.name = 'bench'\n"
        for number in range(machines):
            text += f"[nodes.m{number}]\ncourier = 'local'\nroot = '{self.directory}/machines/{number}'\n"
            text += f"address = '127.0.{1 + number // 250}.{1 + number % 250}'\n"
        (self.directory / "mesh.toml").write_text(text + services)

    def time_plan(self) -> float:
        started = time.monotonic()
        self.grid("plan")
        return time.monotonic() - started


def declare_rollout(mesh: Mesh, machines: int, version: int = 1, waves: str = "[1]") -> None:
    nodes = [f"m{number}" for number in range(machines)]
    keys = f"nodes = {nodes}\nfiles = [{{ path = 'version', content = '{version}' }}]\nrollout.waves = {waves}\n"
    mesh.declare(machines, f"[services.app]\n{keys}apply = ['true']\ncheck = ['true']\n")


def declare_new_version(mesh: Mesh, machines: int) -> None:
    declare_rollout(mesh, machines, waves="['100%']")
    mesh.grid("push", "--all")
    declare_rollout(mesh, machines, version=2)


def declare_sites(mesh: Mesh, services: int, machines: int = 1) -> None:
    text = ""
    for number in range(services):
        text += f"[services.site{number}]\nnode = 'm{number % machines}'\nrun.web = ['server']\n"
        text += f"web = {{ domains = ['site{number}.example'], on = 'm0', https = false, port = {8000 + number} }}\n"
    mesh.declare(machines, text)


def declare_two_rollouts(mesh: Mesh, machines: int) -> None:
    nodes = [f"m{number}" for number in range(machines)]
    keys = "files = [{ path = 'version', content = '1' }]\nrollout.waves = [1]\napply = ['true']\ncheck = ['true']\n"
    mesh.declare(machines, f"[services.app]\nnodes = {nodes}\n{keys}[services.worker]\nnodes = {nodes}\n{keys}")


def declare_restart(mesh: Mesh, machines: int) -> None:
    nodes = [f"m{number}" for number in range(machines)]
    (mesh.directory / "token.j2").write_text("{{ secrets.token }}")
    keys = f"nodes = {nodes}\nfiles = [{{ path = 'token', template = 'token.j2' }}]\napply = ['true']\ncheck = ['true']\n"
    mesh.declare(machines, f"[secrets.token]\ncommand = ['echo', 'first']\n[services.app]\n{keys}rollout.waves = ['100%']\n")
    mesh.grid("push", "--all")
    mesh.declare(machines, f"[secrets.token]\ncommand = ['echo', 'second']\n[services.app]\n{keys}rollout.waves = [1]\n")


def declare_balanced(mesh: Mesh, machines: int) -> None:
    nodes = [f"m{number}" for number in range(1, machines)]
    web = "web = { domains = ['site.example'], on = 'm0', https = false }\n"
    mesh.declare(machines, f"[services.app]\nnodes = {nodes}\nrun.web = ['server']\n{web}rollout.waves = [1]\n")


def declare_held_failure(mesh: Mesh, machines: int) -> None:
    nodes = [f"m{number}" for number in range(1, machines)]

    def declare(version: int, waves: str, broken: str) -> None:
        keys = f"files = [{{ path = 'version', content = '{version}' }}]\nrollout.waves = {waves}\n"
        app = f"[services.app]\nnodes = {nodes}\n{keys}apply = ['true']\ncheck = ['true']\n"
        mesh.declare(machines, f"{app}[services.notes]\nnode = 'm0'\napply = ['{broken}']\n")

    declare(1, "['100%']", "true")
    mesh.grid("push", "--all")
    declare(1, "['100%']", "false")
    with contextlib.suppress(subprocess.CalledProcessError):
        mesh.grid("push", "m0")
    declare(2, "[1]", "false")
    mesh.grid("hold", "m0", "repair")


def declare_shared_source(mesh: Mesh, services: int) -> None:
    (mesh.directory / "shared").write_text("1")
    keys = "files = [{ path = 'shared', source = 'shared' }]\nrollout.waves = [1]\napply = ['true']\ncheck = ['true']\n"
    mesh.declare(1, "".join(f"[services.app{number}]\nnode = 'm0'\n{keys}" for number in range(services)))


SCENARIOS: dict[str, Callable[[Mesh, int], None]] = {
    "new machines, waves = [1]": declare_rollout,
    "a new version, waves = [1]": declare_new_version,
    "web services on one machine": declare_sites,
    "a web service a machine": lambda mesh, size: declare_sites(mesh, size, size),
    "two rollouts at once": declare_two_rollouts,
    "a restart, waves = [1]": declare_restart,
    "new machines with `web`": declare_balanced,
    "rollouts with one source": declare_shared_source,
    "a failed machine on hold": declare_held_failure,
}


def measure(program: str, scenario: str, size: int, repetitions: int) -> float:
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory:
        mesh = Mesh(program, Path(directory))
        SCENARIOS[scenario](mesh, size)
        return min(mesh.time_plan() for _ in range(repetitions))


UNKNOWN_KEYS = 200_000
# The header of each table, and the number of tables among which the keys are divided.
UNKNOWN_KEY_PLACES = {
    "a machine": ("[nodes.m{}]\n", 1),
    "many services": ("[services.s{}]\n", 20_000),
    "a provider": ("[services.s{}.provides]\nkind = 'postgresql'\n", 1),
}


def time_refusal(program: str, header: str, tables: int) -> float:
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory:
        mesh = Mesh(program, Path(directory))
        keys = "".join(f"key{number} = 1\n" for number in range(UNKNOWN_KEYS // tables))
        mesh.declare(0, "".join(header.format(number) + keys for number in range(tables)))
        started = time.monotonic()
        try:
            mesh.grid("plan")
        except subprocess.CalledProcessError:
            return time.monotonic() - started
        raise SystemExit("grid accepted unknown keys")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--size", type=int, default=30)
    parser.add_argument("--repetitions", type=int, default=3)
    parser.add_argument("--scenario", action="append", choices=SCENARIOS, help="default: all")
    arguments = parser.parse_args()
    programs = {"grid": os.environ.get("GRID", str(REPOSITORY / "target/release/grid"))}
    if "GRID_BASELINE" in os.environ:
        programs["baseline"] = os.environ["GRID_BASELINE"]
    for scenario in arguments.scenario or SCENARIOS:
        for name, program in programs.items():
            sizes = (arguments.size, arguments.size * 10)
            small, large = (measure(os.path.abspath(program), scenario, size, arguments.repetitions) for size in sizes)
            print(f"{scenario:27} {name:8} {small:7.3f} s {large:7.3f} s  ratio {large / small:.1f}", flush=True)
    for place, (header, tables) in UNKNOWN_KEY_PLACES.items():
        seconds = time_refusal(os.path.abspath(programs["grid"]), header, tables)
        print(f"unknown keys in {place:20} {seconds:7.3f} s", flush=True)


if __name__ == "__main__":
    main()
