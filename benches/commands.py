#!/usr/bin/env python3
"""Times the commands of an operator on call, on a small and a large mesh, beside the same job done with `ssh`.

Needs root and `tests/setup`. GRID=PROGRAM selects the program to measure.
"""

import argparse
import resource
import statistics
import time
from pathlib import Path

from machines import Machines

PACKAGES = "haproxy nftables postgresql python3"
SERVICE = """
[services.{name}]
nodes = {nodes}
consumes = ["db"]
files = [{{ path = "version", source = "version" }}]
run.main = ["sleep", "infinity"]
run.report = {{ command = ["true"], schedule = "2099-01-01" }}
"""
SITE = """
[services.site]
nodes = {nodes}
files = [{{ path = "public/index.html", source = "version" }}]
run.web = ["sh", "-c", "exec python3 -m http.server -d public $PORT"]
check.http = "/"
env.KEY = "{{{{ secrets.key }}}}"
web = {{ domains = ["shop.example"], https = false, on = ["main"] }}
"""


def declare(machines: Machines, hosts: list[str], services: int) -> None:
    text = "mesh = { name = 'bench', encrypt = false }\ndefaults.firewall = false\nsecrets.key.stored = true\n[nodes]\n"
    text += "".join(f"{name}.address = '{machines.addresses[name]}'\n" for name in ["main", *hosts])
    text += "[services.db]\nnode = 'main'\npackages = ['postgresql']\nprovides.kind = 'postgresql'\n"
    text += SITE.format(nodes=hosts)
    text += "".join(SERVICE.format(name=f"app{number}", nodes=hosts) for number in range(services))
    machines.write("mesh/mesh.toml", text)


def cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(machines: Machines, command: str, repetitions: int) -> str:
    """The median wall time, and the controller's median CPU time."""
    runs = []
    for _ in range(repetitions):
        started, used = time.monotonic(), cpu_seconds()
        machines.run("sh", "-ec", command)
        runs.append((time.monotonic() - started, cpu_seconds() - used))
        machines.close_connections()
    return "  ".join(f"{statistics.median(column):7.2f}" for column in zip(*runs, strict=True))


def rows(hosts: list[str]) -> dict[str, str]:
    """Each command, and its equivalent if that is one line."""
    each = f"printf '%s\\n' {' '.join(hosts)} | xargs -P16 -I@ ssh @"
    return {
        "grid ps": f"{each} \"systemctl show -p ActiveState,MemoryCurrent 'grid.*'\"",
        "echo 'SELECT 1' | grid connect db/app0": "echo 'SELECT 1' | ssh main runuser -u postgres psql app0",
        "grid run app0 report": "ssh host0 systemctl start grid.bench.app0.report",
        "grid run app0 -- true": "ssh host0 true",
        "grid exec host0 -- cat /srv/log >/dev/null": "grid exec --raw host0 -- cat /srv/log >/dev/null",
        "grid logs db -n 50": "ssh main 'tail -n 50 /var/log/postgresql/*.log'",
        "grid maintenance site on; grid maintenance site off": "",
        "grid restart app0": f"{each} 'systemctl restart grid.bench.app0.main && sleep 2'",
        "date +%N | grid secret set key": "",
        "date +%N | grid secret set key; grid push --keep-versions": "",
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--machines", type=int, default=10, help="of the large mesh")
    parser.add_argument("--services", type=int, default=10, help="on each of them")
    parser.add_argument("--repetitions", type=int, default=3)
    arguments = parser.parse_args()
    with Machines.temporary() as machines:
        program = machines.programs["grid"]
        machines.write("bin/grid", f'#!/bin/sh\nexec {program} --mesh mesh "$@"\n')
        Path(machines.directory, "bin/grid").chmod(0o755)
        machines.run(program, "init", "mesh")
        machines.write("mesh/version", "1")
        machines.start("main", PACKAGES)
        hosts: list[str] = []
        for size, services in [(1, 1), (arguments.machines, arguments.services)]:
            while len(hosts) < size:
                hosts.append(f"host{len(hosts)}")
                machines.start(hosts[-1], "python3")
            machines.shell("host0", "head -c 37500000 /dev/urandom | base64 -w 100 >/srv/log")
            declare(machines, hosts, services)
            machines.run("sh", "-ec", "echo first | grid secret set key; grid push --all")
            print(f"{size} machines with {services} services each: wall and CPU seconds, then those of the equivalent")
            for command, equivalent in rows(hosts).items():
                columns = [measure(machines, line, arguments.repetitions) for line in (command, equivalent) if line]
                print(f"{command:58}", *columns, flush=True)


if __name__ == "__main__":
    main()
