#!/usr/bin/env python3
"""Compares the CPU time of `grid exec` with `--raw`, while it redacts secrets that every escaping filter changes.

GRID=PROGRAM [GRID_BASELINE=PROGRAM] benches/redaction.py [LINES]
"""

import os
import resource
import secrets
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

LINE = '2026-01-01T00:00:00Z {{"path": "/a%20b?c=d&e=\\"f\\"", "request": "{}", "message": "request finished"}}\n'
RUNS = 3


def cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(program: str, secret_count: int, line_count: int) -> tuple[float, float]:
    """Returns the median seconds with redaction, and with `--raw`."""
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        environment = {"PATH": os.environ["PATH"], "HOME": name, "USER": "bench"}

        def grid(*arguments: str) -> float:
            started = cpu_seconds()
            command = [program, *arguments]
            subprocess.run(command, cwd=directory, env=environment, stdout=subprocess.DEVNULL, check=True)
            return cpu_seconds() - started

        grid("init", "fresh")
        declaration = "mesh.name = 'bench'\n[nodes.m]\ncourier = 'local'\nroot = 'm'\n[secrets]\n"
        for number in range(secret_count):
            (directory / f"s{number}").write_text(secrets.token_hex(8) + "+/ '\"\\$<é" + secrets.token_hex(8))
            declaration += f"s{number}.command = ['cat', 's{number}']\n"
        (directory / "mesh.toml").write_text(declaration)
        log = directory / "log"
        log.write_text("".join(LINE.format(secrets.token_hex(16)) for _ in range(line_count)))
        cat = ["m", "--", "cat", str(log)]
        runs = [(grid("exec", *cat), grid("exec", "--raw", *cat)) for _ in range(RUNS)]
        return statistics.median(run[0] for run in runs), statistics.median(run[1] for run in runs)


def main() -> None:
    line_count = int(sys.argv[1]) if len(sys.argv) > 1 else 500_000
    for secret_count in (1, 20):
        for variable in ("GRID_BASELINE", "GRID"):
            if variable in os.environ:
                seconds, raw = measure(str(Path(os.environ[variable]).resolve()), secret_count, line_count)
                print(f"{variable}: {seconds:.2f} s, raw {raw:.2f} s, for {line_count} lines and {secret_count} secrets")


if __name__ == "__main__":
    main()
