"""Runs random histories of accounts. After each push that exits 0, exactly the open credentials must log in.

After exit 4, closed credentials must not log in, delivered ones must, and no unchanged service may have restarted.
"""

import argparse
import contextlib
import copy
import json
import os
import signal
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path
from random import Random

from clients import Credential, postgresql_access, redis_access
from model import NODES, PROVIDERS, Declaration

TIMEOUT_SECONDS = 600


class ViolationError(Exception):
    pass


class History:
    def __init__(self, program: str, bed: Path, seed: int, counts: Counter[str]) -> None:
        self.program, self.bed, self.counts = program, bed, counts
        self.random = Random(seed)
        # A generator of its own keeps the other draws of a seed.
        self.outages = Random(f"outages {seed}")
        self.dead: set[str] = set()
        # These may have rolled back their current release, which a push to another machine does not retry.
        self.revived: set[str] = set()
        self.directory = bed / f"history-{seed}"
        self.directory.mkdir()
        # The histories share the servers, and a database has its consumer's name.
        shop, report, self.outsider = (f"{name}{seed}" for name in ("shop", "report", "guest"))
        self.declaration = Declaration(
            name=f"h{seed}",
            providers={
                name: (self.random.choice(NODES[:2]), (bed / name / "provides").read_text()) for name in PROVIDERS
            },
            consumers={shop: ["m2"], report: []},
            access={("db", shop): "write", ("cache", shop): "write", ("cache", report): "read"},
        )
        self.before_edit = self.declaration
        self.issued: list[Credential] = []
        self.closed: set[Credential] = set()
        self.log: list[str] = []
        self.output = ""

    def command(self, *arguments: str) -> list[str]:
        (self.directory / "mesh.toml").write_text(self.declaration.render(self.directory))
        return [self.program, "--mesh", str(self.directory), *arguments]

    def grid(self, *arguments: str, codes: tuple[int, ...] = (0,)) -> subprocess.CompletedProcess[str]:
        command = self.command(*arguments)
        result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)
        if arguments[0] != "provisions":
            self.log.append(f"grid {' '.join(arguments)}: exit {result.returncode}")
            self.output = result.stdout + result.stderr
        if result.returncode not in codes:
            raise ViolationError(f"grid {arguments[0]} exited with {result.returncode}")
        return result

    def collect_credentials(self) -> None:
        """Takes only names and passwords from grid, and not its view of their state."""
        for account in json.loads(self.grid("provisions", "--show-secrets", "--json").stdout)["provisions"]:
            for entry in account["generations"]:
                credential = Credential(
                    account["provider"], account["consumer"], entry["number"], entry["username"], entry.get("secret")
                )
                if credential.password and credential not in self.issued:
                    self.issued.append(credential)

    def newest(self) -> dict[tuple[str, str], Credential]:
        ordered = sorted(self.issued, key=lambda credential: credential.generation)
        return {(credential.provider, credential.consumer): credential for credential in ordered}

    def edit(self) -> None:
        self.before_edit = copy.deepcopy(self.declaration)
        edits = [self.declaration.assign, self.declaration.change_access, self.declaration.toggle_hold]
        self.log.append(self.random.choices(edits, [3, 2, 3 if self.declaration.held else 1])[0](self.random))
        if self.random.random() < 0.4:
            self.log.append(self.declaration.break_step(self.random))

    def undo(self) -> None:
        self.declaration = self.before_edit
        self.log.append("undo the last edit")

    def repair(self) -> None:
        self.before_edit = copy.deepcopy(self.declaration)
        self.declaration.failing.clear()
        self.log.append("repair the failing steps")

    def toggle_agent(self, node: str) -> None:
        self.dead ^= {node}
        if node in self.dead:
            (self.directory / f"dead-{node}").touch()
            self.declaration.agents[node] = len(self.log)
            self.log.append(f"edit the agent on {node}, which can no longer start")
        else:
            (self.directory / f"dead-{node}").unlink()
            self.revived.add(node)
            self.log.append(f"let the agent on {node} start again")

    def change_account(self) -> None:
        newest = self.newest()
        account = self.random.choice(sorted({*newest, *((name, self.outsider) for name in PROVIDERS)}))
        if account not in newest or newest[account] in self.closed:
            words = ["issue", "--outside"] if account[1] == self.outsider else ["issue"]
        else:
            words = self.random.choice([["revoke"], ["rotate"], ["rotate"], ["rotate", "--cut"]])
        self.grid(*words, "/".join(account))
        if words[-1] in ("revoke", "--cut"):
            self.closed.update(old for old in self.issued if (old.provider, old.consumer) == account)
        self.collect_credentials()

    def kill_push(self) -> None:
        """Kills the controller at one of its lines of progress, and in half of the cases the receivers too."""
        lines, with_receivers = self.random.randint(2, 14), self.random.random() < 0.5
        self.log.append(f"kill `push --behind` after {lines} lines, with the receivers: {with_receivers}")
        command = ["timeout", str(TIMEOUT_SECONDS), *self.command("push", "--behind", "-v")]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True) as push:
            if push.stdout and all(push.stdout.readline() for _ in range(lines)):
                self.counts["killed pushes"] += 1
            session = ["--session", str(push.pid)]
            subprocess.run(["pkill", "-KILL", *session, *([] if with_receivers else ["--exact", "grid"])], check=False)
            with contextlib.suppress(ProcessLookupError):
                os.kill(push.pid, signal.SIGKILL)
        # A receiver that lives on has its machine's lock.
        deadline = time.monotonic() + 60
        running = ["pgrep", "--runstates", "DRS", *session]
        while time.monotonic() < deadline and subprocess.run(running, capture_output=True, check=False).stdout:
            time.sleep(0.1)
        self.collect_credentials()

    def push(self, target: str) -> None:
        may_fail = bool(self.declaration.failing or self.declaration.held or self.dead)
        may_fail = may_fail or (target in NODES and bool(self.revived - {target}))
        result = self.grid("push", target, codes=(0, 4) if may_fail else (0,))
        self.counts[f"pushes with exit {result.returncode}"] += 1
        self.collect_credentials()
        if result.returncode == 0:
            self.revived &= {self.declaration.held}
            self.check()
        else:
            self.check_after_failure()
        for node in NODES:
            if (self.directory / f"starts-{node}").read_text() != "\n":
                raise ViolationError(f"the unchanged admin-{node} has restarted")

    def expected_access(self, credential: Credential) -> set[str]:
        """The permitted results. There are several only for an account that a machine on hold may use."""
        if credential in self.closed:
            return {"none"}
        account, declared = (credential.provider, credential.consumer), "none"
        if self.newest()[account] == credential:
            if credential.consumer == self.outsider:
                declared = "write"
            elif self.declaration.consumers[credential.consumer]:
                declared = self.declaration.access[account]
        if not self.declaration.held or credential.consumer == self.outsider:
            return {declared}
        levels = ["none", "read", "write"]
        least = max(levels.index(declared), levels.index(self.access_on_hold(credential)))
        # A killed push may have delivered any binding there.
        return set(levels[least:]) if self.is_unsettled() else {levels[least]}

    def access_on_hold(self, credential: Credential) -> str:
        release = self.directory / str(self.declaration.held) / "current"
        if not self.has_delivered(str(self.declaration.held), credential):
            return "none"
        service = json.loads((release / "manifest.json").read_text())["services"][credential.consumer]
        return str(service["bindings"][credential.provider]["wants"]["access"])

    def is_unsettled(self) -> bool:
        lines = [line for line in self.output.splitlines() if str(self.declaration.held) in line]
        return any("uncertain" in line or "unknown" in line for line in lines)

    def access(self, credential: Credential) -> str:
        port = (self.bed / credential.provider / "port").read_text().strip()
        if credential.provider == "cache":
            return redis_access(credential, self.declaration.name, port)
        return postgresql_access(credential, port)

    def check_after_failure(self) -> None:
        for credential in self.issued:
            if self.declaration.providers[credential.provider][0] == self.declaration.held:
                continue
            subject, is_open = f"{credential.username} on {credential.provider}", self.access(credential) != "none"
            if is_open and credential in self.closed:
                raise ViolationError(f"the closed {subject} still logs in")
            for node in set(self.declaration.consumers.get(credential.consumer, [])) - {self.declaration.held}:
                is_reported = f"{credential.consumer} on {node} is locked out" in self.output
                if self.has_delivered(node, credential) and not is_open and not is_reported:
                    raise ViolationError(f"{node} is left on {subject}, which does not log in")
            self.counts["logins after exit 4"] += 1

    def has_delivered(self, node: str, credential: Credential) -> bool:
        service = self.directory / node / "current" / "services" / credential.consumer
        password = service / "bindings" / credential.provider / "password"
        return password.exists() and password.read_text() == credential.password

    def check(self) -> None:
        for credential in self.issued:
            found = self.access(credential)
            expected = self.expected_access(credential)
            if found not in expected:
                subject = f"{credential.username} on {credential.provider}"
                raise ViolationError(f"{subject} has the access {found!r}, and not {' or '.join(sorted(expected))}")
            self.counts[f"logins with the access {found}"] += 1

    def run(self, operations: int) -> None:
        self.push("--all")
        for _ in range(operations):
            weights = [1, 2, 5, 2] if self.declaration.failing else [5, 4, 1, 0]
            self.random.choices([self.edit, self.change_account, self.undo, self.repair], weights)[0]()
            if self.outages.random() < 0.2:
                self.toggle_agent(self.outages.choice(NODES[:2]))
            sequel = self.random.choices(["push", "kill", "nothing"], [6, 2, 2])[0]
            if sequel == "push":
                self.push(self.random.choice(["--behind", "--behind", "--all", *NODES]))
            elif sequel == "kill":
                self.kill_push()
        self.repair()
        for node in sorted(self.dead):
            self.toggle_agent(node)
        self.declaration.held = None
        self.push("--behind")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("bed", type=Path, help="has the directories of the servers")
    parser.add_argument("operations", type=int)
    parser.add_argument("seeds", type=int, nargs="+")
    arguments = parser.parse_args()
    counts: Counter[str] = Counter()
    for seed in arguments.seeds:
        history = History(arguments.program, arguments.bed, seed, counts)
        try:
            history.run(arguments.operations)
        except ViolationError as violation:
            print(*history.log, history.output, f"seed {seed}: {violation}", sep="\n", flush=True)
            counts["failed histories"] += 1
    print("   " + ", ".join(f"{count} {name}" for name, count in sorted(counts.items())))
    sys.exit(counts["failed histories"] > 0)


if __name__ == "__main__":
    main()
