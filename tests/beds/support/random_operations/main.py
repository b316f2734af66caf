"""Runs a generated history, or replays histories from files. random-operations.sh prepares the bed."""

import argparse
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

from checker import Violation
from driver import Driver
from events import Write
from generator import Generator
from operations import Operation, parse_history
from project import Project

# The operations, keys and options that a release lacks. 0.1.2 has `assets`, but not for images.
UNSUPPORTED = {
    "grid 0.1.2": {
        "assets", "backup --all", "firewall", "lose-volume", "move", "private", "public", "reinstall", "renamed_from",
        "verify",
    },
    "grid 0.1.10": {"public"},
    "grid 0.2.0": {"public"},
}


def run_history(name: str, history: list[Operation], driver: Driver) -> bool:
    print(f"   {name}", flush=True)
    for number, operation in enumerate(history, 1):
        start = time.monotonic()
        try:
            driver.perform(operation)
            if number == len(history):
                driver.jobs.await_accepted(driver.hosts.keys)
        except (Violation, subprocess.SubprocessError) as error:
            print(*driver.controller.transcript, sep="")
            print(f"FAILED: {name}, operation {number}: {error}")
            print("To replay, put these lines in a file and set HISTORY=FILE:", *history[:number], sep="\n", flush=True)
            return False
        print(f"   {number}. {operation} ({time.monotonic() - start:.0f} s)", flush=True)
    writes = [event for event in driver.checker.events if isinstance(event, Write) and not event.error]
    faults = dict(Counter(driver.controller.injected))
    work = f"{len(writes)} acknowledged writes, {len(driver.jobs.finished)} of {len(driver.jobs.accepted)} jobs finished"
    print(f"   passed: {len(history)} operations, {work}, faults {faults}", flush=True)
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--grid", type=Path, required=True)
    parser.add_argument("--bed", type=Path, required=True)
    parser.add_argument("--acme", required=True)
    parser.add_argument("--seed", type=int)
    parser.add_argument("--operations", type=int)
    parser.add_argument("files", type=Path, nargs="*")
    arguments = parser.parse_args()
    # The machines are removed on the way out.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    # A background job ignores SIGINT, and grid would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    version = subprocess.check_output([arguments.grid, "--version"], text=True, timeout=60)
    unsupported = UNSUPPORTED.get(version.strip(), set())
    histories = {file.name: parse_history(file.read_text()) for file in arguments.files}
    if not histories:
        print(f"   generating SEED={arguments.seed} OPERATIONS={arguments.operations}", flush=True)
        histories[f"seed {arguments.seed}"] = Generator(arguments.seed, unsupported).generate(arguments.operations)
    passed = True
    for name, history in histories.items():
        project = Project(Path(tempfile.mkdtemp(dir=arguments.bed)), arguments.bed, arguments.acme, unsupported)
        driver = Driver(arguments.grid.resolve(), project)
        try:
            passed &= run_history(name, history, driver)
        finally:
            driver.close()
    sys.exit(not passed)


if __name__ == "__main__":
    main()
