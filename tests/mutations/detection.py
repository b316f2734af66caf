"""Finds a simulation that fails without a clause, trying the cheapest first."""

import functools
import os
import re
import subprocess
import sys
import time
from dataclasses import dataclass, replace
from pathlib import Path

NO_MUTATION = 0
BASELINE_SECONDS = 7200


@dataclass(frozen=True)
class Test:
    binary: Path
    name: str
    # Without a count, the test runs as in the default tier.
    histories: int | None = None


def list_tests(binary: Path) -> list[Test]:
    listed = subprocess.check_output([binary, "--list"], text=True, timeout=60)
    names = re.findall(r"^(push::\w*simulation::.+): test$", listed, re.MULTILINE)
    if not names:
        sys.exit(f"{binary} has no simulation")
    return [Test(binary, name) for name in names]


def failure(test: Test, mutation: int, seconds: float) -> str | None:
    environment = dict(os.environ, GRID_MUTANT=str(mutation), GRID_SIM_SHRINK="0", GRID_TEST_TIER="default")
    if test.histories is not None:
        environment.update(GRID_SIM_HISTORIES=str(test.histories), GRID_TEST_TIER="all")
    try:
        result = subprocess.run(
            [test.binary, "--exact", test.name],
            env=environment, capture_output=True, text=True, timeout=seconds, check=False,
        )
    except subprocess.TimeoutExpired:
        return f"timeout after {seconds:.0f} s"
    if result.returncode == 0:
        return None
    messages: list[str] = re.findall(r"panicked at .*\n(.+)", result.stdout)
    return messages[-1] if messages else f"exit {result.returncode}"


@functools.cache
def baseline_seconds(test: Test) -> float:
    started = time.monotonic()
    if reason := failure(test, NO_MUTATION, BASELINE_SECONDS):
        sys.exit(f"{test.name} fails without a mutation: {reason}")
    return time.monotonic() - started


def detects(test: Test, mutation: int, clause: str) -> bool:
    # A mutation may slow a history down, but only an endless push takes ten times as long.
    reason = failure(test, mutation, 60 + 10 * baseline_seconds(test))
    if reason:
        print(f"| {mutation} | {clause} | {test.name.split('::')[-1]} | {reason.replace('|', ' ')[:150]} |", flush=True)
    return reason is not None


def survivors(binaries: list[Path], clauses: dict[int, str], histories: int) -> dict[int, str]:
    """Prints a row for each clause whose removal a test detects, and returns the others."""
    tests = sorted((test for binary in binaries for test in list_tests(binary)), key=baseline_seconds)
    tests += [replace(test, histories=histories) for test in tests]
    print("| | Removed clause | Failed test | Reason |\n|---|---|---|---|", flush=True)
    for test in tests:
        clauses = {number: clause for number, clause in clauses.items() if not detects(test, number, clause)}
    return clauses
