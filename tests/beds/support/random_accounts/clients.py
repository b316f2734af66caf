"""Finds the access of a credential with the servers' own clients: "none", "read" or "write"."""

import os
import subprocess
from dataclasses import dataclass


@dataclass(frozen=True)
class Credential:
    provider: str
    consumer: str
    generation: int
    username: str
    password: str


def run(command: list[str], variables: dict[str, str], script: str) -> str:
    result = subprocess.run(
        command, input=script, env=os.environ | variables, capture_output=True, text=True, timeout=60, check=False
    )
    return result.stdout + result.stderr


def redis_access(credential: Credential, mesh: str, port: str) -> str:
    key = f"{mesh}:{credential.consumer}:key"
    script = f"AUTH {credential.username} {credential.password}\nSTRLEN {key}\nDEL {key}\nSTRLEN foreign\n"
    output = run(["redis-cli", "-h", "127.0.0.1", "-p", port], {}, script)
    match [line.split()[0] for line in output.splitlines() if line]:
        case ["WRONGPASS", *_]:
            return "none"
        case ["OK", "0", "NOPERM", "NOPERM"]:
            return "read"
        case ["OK", "0", "0", "NOPERM"]:
            return "write"
    return output


def postgresql_access(credential: Credential, port: str) -> str:
    command = ["psql", "-XtAw", "-h", "127.0.0.1", "-p", port, "-U", credential.username, credential.consumer]
    output = run(command, {"PGPASSWORD": credential.password}, "BEGIN; CREATE TABLE t (); ROLLBACK;")
    if "password authentication failed" in output:
        return "none"
    if output.split() == ["BEGIN", "CREATE", "TABLE", "ROLLBACK"]:
        return "write"
    if output.startswith("BEGIN") and "permission denied" in output:
        return "read"
    return output
