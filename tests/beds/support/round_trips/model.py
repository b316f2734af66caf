"""The interface between the driver and the two modules of each kind, which share nothing else."""

import random
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

SQL_TIMEOUT_SECONDS = 600


@dataclass(frozen=True)
class Server:
    """A server that `start_server` in two-servers.sh started."""

    kind: str
    directory: Path
    port: int

    def sql(self, statements: str, database: str | None = None) -> str:
        """Runs a script as the superuser. Returns a line for each row, with tabs between the columns."""
        if self.kind == "postgresql":
            command = [f"{self.directory}/bin/psql", "-XqtAw", "-F", "\t", "-v", "ON_ERROR_STOP=1"]
            command += ["-h", str(self.directory), "-p", str(self.port), "-d", database or "postgres"]
        else:
            command = [f"{self.directory}/bin/mariadb", "-NB", "--comments", "--default-character-set=utf8mb4"]
            command += ["--max-allowed-packet=1G", *([database] if database else [])]
        result = subprocess.run(
            command,
            input=statements.encode(errors="surrogateescape"),
            capture_output=True,
            check=False,
            cwd="/",
            timeout=SQL_TIMEOUT_SECONDS,
            user="postgres" if self.kind == "postgresql" else None,
        )
        if result.returncode != 0:
            raise RuntimeError(f"SQL failed in {database}: {result.stderr.decode(errors='replace')[-2000:]}")
        return result.stdout.decode(errors="surrogateescape")


@dataclass(frozen=True)
class Case:
    """The contents of one database."""

    # Runs as the superuser in the empty database. `@ACCOUNT@` stands for the consumer's login.
    sql: str
    # If set, grid may refuse the case with a message that contains this text. Any other refusal is a failure.
    refusal: str | None = None


class Generator(Protocol):
    """The module KIND_cases."""

    def generate(self, server: Server, database: str, rng: random.Random) -> Case:
        """Reads only the server's catalogue: the database does not exist yet."""


class Comparison(Protocol):
    """The module KIND_snapshot. It uses neither grid's scripts nor the server's dump program."""

    def snapshot(self, server: Server, database: str) -> list[str]:
        """Lists every definition and value. Two databases are equal if their sorted lists are."""
