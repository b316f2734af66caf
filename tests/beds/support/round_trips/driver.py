"""Takes generated databases through a backup, a move and a restore.

After each command a database equals its original, or grid named the cause and the live data is unchanged.
A backup that reported nothing must restore.
"""

import argparse
import importlib
import random
import subprocess
from collections import Counter
from pathlib import Path
from typing import cast

from model import Case, Comparison, Generator, Server

BATCH_SIZE = 25
COMMAND_TIMEOUT_SECONDS = 1800
SHOWN_DIFFERENCES = 6
Snapshots = dict[str, Counter[str]]


class Batch:
    """A mesh of its own, in which each case is the database of one consumer."""

    def __init__(self, grid: str, bed: Path, servers: dict[str, Server], cases: dict[str, Case]) -> None:
        self.program, self.bed, self.servers, self.cases = grid, bed, servers, cases
        self.name = f"mesh-{next(iter(cases))}"
        self.directory = bed / self.name
        self.archive = self.directory / "db.age"
        self.live = servers["db1"]
        self.comparison = cast(Comparison, importlib.import_module(f"{self.live.kind}_snapshot"))
        self.refusals: list[str] = []
        self.different: set[str] = set()

    def grid(self, *arguments: str, may_refuse: bool = False) -> bool:
        """Returns whether the command succeeded."""
        result = subprocess.run(
            [self.program, "--mesh", str(self.directory), *arguments],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
            timeout=COMMAND_TIMEOUT_SECONDS,
        )
        if result.returncode == 0:
            return True
        is_named = all(case.refusal and case.refusal in result.stdout for case in self.cases.values())
        if not (may_refuse and is_named and result.returncode in (1, 4)):
            raise SystemExit(f"   FAILED: {self.name}: {arguments[0]} exited with {result.returncode}\n{result.stdout}")
        self.refusals.append(arguments[0])
        return False

    def deploy(self) -> None:
        declaration = (self.bed / "provider.toml").read_text().replace("@MESH@", self.name)
        for database in self.cases:
            declaration += f'[services.{database}]\nnode = "web"\nconsumes = ["db"]\n'
        self.directory.mkdir()
        (self.directory / "mesh.toml").write_text(declaration)
        self.grid("push", "--all")
        for database, case in self.cases.items():
            self.live.sql(case.sql.replace("@ACCOUNT@", f"{self.name}.{database}.1"), database)

    def snapshots(self) -> Snapshots:
        return {database: Counter(self.comparison.snapshot(self.live, database)) for database in self.cases}

    def expect(self, expected: Snapshots, command: str) -> None:
        for database, found in self.snapshots().items():
            lost = [f"- {line[:400]!r}" for line in expected[database] - found]
            gained = [f"+ {line[:400]!r}" for line in found - expected[database]]
            if lost or gained:
                lines = "\n".join(lost[:SHOWN_DIFFERENCES] + gained[:SHOWN_DIFFERENCES])
                print(f"   FAILED: {database} differs after the {command}\n{lines}", flush=True)
                self.different.add(database)

    def change(self, original: Snapshots) -> Snapshots:
        """Makes a restore that does nothing visible."""
        for database in self.cases:
            self.live.sql("CREATE TABLE after_backup AS SELECT 1 AS n", database)
        changed = self.snapshots()
        if any(changed[database] == original[database] for database in self.cases):
            raise SystemExit("   FAILED: the comparison missed a new table")
        return changed

    def run(self) -> None:
        self.deploy()
        original = self.snapshots()
        is_backup_whole = self.grid("backup", "db", str(self.archive), may_refuse=True)
        if self.grid("move", "db", "db2", may_refuse=True):
            self.live = self.servers["db2"]
        else:
            self.grid("assign", "db", "db1")
        self.expect(original, "move")
        if not self.archive.exists() and not is_backup_whole:
            return
        changed = self.change(original)
        if not self.grid("restore", "db", str(self.archive), "--yes", may_refuse=not is_backup_whole):
            self.expect(changed, "refused restore")
        elif is_backup_whole:
            self.expect(original, "restore")


def batches(cases: dict[str, Case]) -> list[dict[str, Case]]:
    """A refusal stops a whole command, so a case that may cause one runs alone."""
    plain = [(database, case) for database, case in cases.items() if not case.refusal]
    shared = [dict(plain[start : start + BATCH_SIZE]) for start in range(0, len(plain), BATCH_SIZE)]
    return shared + [{database: case} for database, case in cases.items() if case.refusal]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name, kind in (("grid", str), ("bed", Path), ("kind", str), ("port", int), ("seed", int), ("cases", int)):
        parser.add_argument(f"--{name}", type=kind, required=True)
    options = parser.parse_args()
    servers = {name: Server(options.kind, options.bed / name, options.port) for name in ("db1", "db2")}
    generator = cast(Generator, importlib.import_module(f"{options.kind}_cases"))
    cases = {
        f"case{seed}": generator.generate(servers["db1"], f"case{seed}", random.Random(seed))
        for seed in range(options.seed, options.seed + options.cases)
    }
    refused = 0
    for members in batches(cases):
        batch = Batch(options.grid, options.bed, servers, members)
        batch.run()
        if batch.different:
            raise SystemExit(f"   FAILED: {batch.name}: {len(batch.different)} of {len(members)} cases differ")
        if batch.refusals:
            refused += 1
            [(database, case)] = members.items()
            print(f"   {database}: {', '.join(batch.refusals)} reported {case.refusal}", flush=True)
        else:
            print(f"   {batch.name}: {len(members)} equal", flush=True)
    print(f"   {len(cases)} cases: {len(cases) - refused} equal, {refused} refused with the live data unchanged")


if __name__ == "__main__":
    main()
