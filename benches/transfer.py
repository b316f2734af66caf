#!/usr/bin/env python3
"""Compares grid with rsync on a slow link, which all machines share. Prints time, bytes on the wire and memory.

Needs root, openssh-server, rsync and pip. GRID=PROGRAM selects the program to measure, and GRID_BASELINE=PROGRAM
makes an earlier build the peer.
"""

import argparse
import contextlib
import os
import random
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import astuple, dataclass
from functools import partial
from pathlib import Path

from link import Link

REPOSITORY = Path(__file__).resolve().parent.parent
PACKAGES = ["wagtail", "psycopg", "gunicorn", "celery", "boto3"]
# A child's peak memory starts at its parent's, so a small process starts the measured one.
LAUNCHER = """
import resource, subprocess, sys, time
started = time.monotonic()
subprocess.run(sys.argv[1:], stdout=sys.stderr, check=True)
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(time.monotonic() - started, usage.ru_utime + usage.ru_stime, usage.ru_maxrss)
"""


@dataclass
class Usage:
    seconds: float
    cpu_seconds: float
    megabytes: float
    mebibytes: float

    def __str__(self) -> str:
        return f"{self.seconds:6.2f} s {self.cpu_seconds:6.2f} CPU s {self.megabytes:8.3f} MB {self.mebibytes:5.0f} MiB"


class Bed:
    """A mesh with the tree in `app`, and its machines."""

    def __init__(self, directory: Path, server: Path, link: Link, machines: int, program: Path) -> None:
        self.directory, self.server, self.link = directory, server, link
        self.mesh = directory / "mesh"
        self.names = [f"m{index}" for index in range(machines)]
        self.program = program
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(directory), "USER": "root"}
        self.create()

    def create(self) -> None:
        directory, server, link = self.directory, self.server, self.link
        self.release = 0
        directory.mkdir()
        subprocess.run([self.program, "init", self.mesh, "--name", "bench"], env=self.environment, check=True, capture_output=True)
        key = server / "home/.ssh/id_ed25519"
        (self.mesh / "known_hosts").write_text(f"[127.0.0.1]:{link.port} {(server / 'host_key.pub').read_text()}")
        self.ssh = f"ssh -F none -o KexAlgorithms=curve25519-sha256 -p {link.port} -i {key} -o UserKnownHostsFile={self.mesh}/known_hosts"
        nodes = "".join(
            f"[nodes.{name}]\naddress = '127.0.0.1'\nuser = 'root'\nport = {link.port}\nidentity = '{key}'\n"
            f"root = '{directory}/grid/{name}'\n"
            for name in self.names
        )
        services = "".join(
            f"[services.{name}]\nnodes = {self.names}\nfiles = [{{ path = 'files', source = '{name}/' }}]\n"
            for name in ("app", "other")
        )
        (self.mesh / "mesh.toml").write_text(f"[mesh]\nname = 'bench'\n{nodes}{services}")
        for name in ("app", "other"):
            (self.mesh / name).mkdir()
            (self.mesh / name / "VERSION").write_text("0.0")

    def reset(self) -> None:
        """Deletes the store, the caches and the machines, and keeps the tree."""
        tree = (self.mesh / "app").rename(self.directory.with_suffix(".tree"))
        shutil.rmtree(self.directory)
        self.create()
        shutil.rmtree(self.mesh / "app")
        tree.rename(self.mesh / "app")

    def measure(self, command: list[str]) -> Usage:
        os.sync()
        before = self.link.bytes
        launcher = [sys.executable, "-S", "-c", LAUNCHER, *command]
        result = subprocess.run(launcher, cwd=self.mesh, env=self.environment, input=b"", capture_output=True, check=False)
        if result.returncode != 0:
            sys.exit(f"{command} failed: {result.stderr.decode()}")
        seconds, cpu_seconds, kibibytes = map(float, result.stdout.split())
        return Usage(seconds, cpu_seconds, (self.link.bytes - before) / 1e6, kibibytes / 1024)

    def verify(self, service: str, copy: str) -> None:
        for name in self.names:
            subprocess.run(["diff", "-rq", self.mesh / service, self.directory / copy.format(name)], check=True)

    def grid(self, service: str, target: str) -> Usage:
        usage = self.measure([str(self.program), "push", target])
        self.verify(service, f"grid/{{}}/current/services/{service}/files")
        return usage

    def idle_push(self, program: Path) -> Usage:
        """Runs a push that has nothing to send, on a copy of the store."""
        store = self.mesh / ".grid"
        original = store.rename(self.directory / "store")
        shutil.copytree(original, store)
        usage = self.measure([str(program), "push", "--behind", "--older"])
        self.verify("other", "grid/{}/current/services/other/files")
        shutil.rmtree(store)
        original.rename(store)
        return usage

    def rsync(self) -> Usage:
        """Copies into a new directory with hard links to the previous one, syncs, and switches a link."""
        self.release += 1
        for name in self.names:
            (self.directory / "rsync" / name).mkdir(parents=True, exist_ok=True)
        root, release = f"{self.directory}/rsync/{{}}", self.release
        script = (
            f"rsync -az --link-dest=../{release - 1} -e '{self.ssh}' app/ root@127.0.0.1:{root}/{release}/ && "
            f"{self.ssh} root@127.0.0.1 'cd {root} && sync -f . && ln -s {release} next && mv -T next current'"
        )
        (self.directory / "names").write_text("\n".join(self.names))
        usage = self.measure(["xargs", "-a", str(self.directory / "names"), "-P16", "-I{}", "sh", "-c", script])
        self.verify("app", "rsync/{}/current")
        return usage


@contextlib.contextmanager
def sshd(directory: Path) -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    script = REPOSITORY / "tests/beds/support/sshd.sh"
    subprocess.run(["sh", "-c", '. "$0"; sshd_start "$1" "$2"', script, directory, str(port)], check=True)
    try:
        yield port
    finally:
        subprocess.run(["sh", "-c", '. "$0"; sshd_stop "$1"', script, directory], check=True)


def pad(tree: Path, count: int) -> None:
    """Adds small source files until the tree has `count` files."""
    present = sum(path.is_file() for path in tree.rglob("*"))
    for index in range(count - present):
        path = tree / f"package{index // 1000}/module{index // 20}/file{index}.py"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("".join(f"def handler_{index}_{line}(request):\n    return {line * index}\n" for line in range(20)))


def median(usages: list[Usage]) -> Usage:
    return Usage(*map(statistics.median, zip(*map(astuple, usages))))


def report(
    step: str,
    count: int,
    ours: Callable[[], Usage],
    peer: str,
    theirs: Callable[[], Usage],
    prepare: Callable[[], None] = lambda: None,
) -> None:
    """Prints the median of each figure. The sides take turns to go first, since a machine's speed drifts."""
    runs: tuple[list[Usage], list[Usage]] = ([], [])
    sides = list(zip((ours, theirs), runs))
    for _ in range(count):
        prepare()
        for run, results in sides:
            results.append(run())
        sides.reverse()
    own, other = map(median, runs)
    ratios = [first.seconds / second.seconds for first, second in zip(*runs)]
    time = f"time {own.seconds / other.seconds:.3f} x (pairs: {min(ratios):.2f} to {max(ratios):.2f})"
    print(f"{step:<24} grid {own} | {peer:<8} {other} | {time}, memory {own.mebibytes / other.mebibytes:.3f} x", flush=True)


def compare(bed: Bed, second: Bed, is_baseline: bool, repetitions: int) -> None:
    """The second bed is the peer's: the baseline, or else rsync and then grid without the tree."""
    largest = max((path for path in (bed.mesh / "app").rglob("*") if path.is_file()), key=lambda path: path.stat().st_size)

    def bump(each: Bed, service: str = "app") -> None:
        path = each.mesh / service / "VERSION"
        path.write_text(f"{float(path.read_text()) + 0.1:.1f}")

    def insert(each: Bed) -> None:
        path = each.mesh / largest.relative_to(bed.mesh)
        content = path.read_bytes()
        middle = len(content) // 2
        path.write_bytes(content[:middle] + random.randbytes(1000) + content[middle:])

    def deliver(each: Bed, edit: Callable[[Bed], None]) -> Usage:
        edit(each)
        return each.grid("app", "--all") if each is bed or is_baseline else each.rsync()

    def change_other(each: Bed) -> Usage:
        bump(each, "other")
        return each.grid("other", "--behind")

    def change_stores() -> None:
        change_other(bed)
        change_other(second)

    def idle(each: Bed) -> Usage:
        # On opening, sled reads all large rows in the last segment of its log. Their size differs widely between
        # stores with the same history, so each build runs on the stores of both.
        owners = (bed, second) if is_baseline else (each,)
        return median([owner.idle_push(each.program) for owner in owners])

    shutil.copytree(bed.mesh / "app", second.mesh / "app", dirs_exist_ok=True)
    edits: list[tuple[str, int, Callable[[Bed], None]]] = [
        # This step takes longest.
        ("first delivery", (repetitions + 1) // 2, Bed.reset),
        ("a 3-byte file changes", repetitions, bump),
        (f"1 kB into a {largest.stat().st_size / 1e6:.0f} MB file", repetitions, insert),
    ]
    peer = "baseline" if is_baseline else "rsync"
    for step, count, edit in edits:
        report(step, count, partial(deliver, bed, edit), peer, partial(deliver, second, edit))
    if not is_baseline:
        peer = "no tree"
        shutil.rmtree(second.directory)
        second.create()
        second.grid("other", "--all")
    report("another service changes", repetitions, partial(change_other, bed), peer, partial(change_other, second))
    report("nothing changes", repetitions, partial(idle, bed), peer, partial(idle, second), change_stores)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", default=["1", "8", "1:100000"], metavar="MACHINES[:FILES]")
    parser.add_argument("--tree", type=Path, help=f"the application; default: pip installs {', '.join(PACKAGES)}")
    parser.add_argument("--repetitions", type=int, default=3)
    arguments = parser.parse_args()
    program = Path(os.environ.get("GRID", REPOSITORY / "target/release/grid")).resolve()
    baseline = os.environ.get("GRID_BASELINE")
    print(f"{os.cpu_count()} cores, load {os.getloadavg()[0]:.1f}")
    with tempfile.TemporaryDirectory() as temporary, sshd(Path(temporary, "sshd")) as port:
        work, link = Path(temporary), Link(port)
        tree = arguments.tree or work / "tree"
        if not arguments.tree:
            subprocess.run([sys.executable, "-m", "pip", "install", "-q", "--no-compile", "--target", tree, *PACKAGES], check=True)
        # A recently written program maps up to 3 MiB more of its code than one that is read from disk, so both are copied.
        ours = Path(shutil.copy(program, work / "grid"))
        theirs = Path(shutil.copy(baseline or program, work / "peer"))
        for case in arguments.cases:
            machines, _, files = case.partition(":")
            bed = Bed(work / "first", work / "sshd", link, int(machines), ours)
            second = Bed(work / "second", work / "sshd", link, int(machines), theirs)
            shutil.copytree(tree, bed.mesh / "app", dirs_exist_ok=True)
            pad(bed.mesh / "app", int(files or 0))
            sizes = [path.stat().st_size for path in (bed.mesh / "app").rglob("*") if path.is_file()]
            print(f"\nmachines: {machines}, files: {len(sizes)}, {sum(sizes) / 1e6:.0f} MB", flush=True)
            compare(bed, second, bool(baseline), arguments.repetitions)
            for each in (bed, second):
                shutil.rmtree(each.directory)


if __name__ == "__main__":
    main()
