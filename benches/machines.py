"""Bare machines behind slow links, and an operator's environment that reaches them."""

import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple, Self

from link import Link

REPOSITORY = Path(__file__).resolve().parent.parent
BARE = REPOSITORY / "target/tools/bare"
BARE_SCRIPT = REPOSITORY / "tests/beds/support/bare-machines.sh"
CACHE = REPOSITORY / "target/tmp"
PYTHON_TOOLS = CACHE / "peers/bin"
PID_MAX = int(Path("/proc/sys/kernel/pid_max").read_text())
TIMEOUT_SECONDS = 1800


class Usage(NamedTuple):
    """The cost of a command. The starts of processes and threads, and the CPU seconds, are by machine."""

    seconds: float
    starts: dict[str, int]
    cpu_seconds: dict[str, float]


def install_python_tools(*packages: str) -> None:
    if not PYTHON_TOOLS.exists():
        subprocess.run([sys.executable, "-m", "venv", PYTHON_TOOLS.parent], check=True)
    subprocess.run([PYTHON_TOOLS / "pip", "install", "-q", "--disable-pip-version-check", *packages], check=True)


class Machines:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.addresses: dict[str, str] = {}
        self.links: dict[str, Link] = {}
        self.programs = {"grid": Path(os.environ.get("GRID", REPOSITORY / "target/release/grid")).resolve()}
        if "GRID_BASELINE" in os.environ:
            self.programs["baseline"] = Path(os.environ["GRID_BASELINE"]).resolve()
        self.environment = {
            "PATH": f"{directory}/bin:{os.environ['PATH']}", "HOME": str(directory), "USER": "root", "LC_ALL": "C.UTF-8",
            "BM_DIR": str(BARE), "BM_DISKS": str(directory / "disks"),
            "BM_PREFIX": os.environ.get("BM_PREFIX", "bench"), "BM_NET": os.environ.get("BM_NET", "10.158.0"),
            "ANSIBLE_PIPELINING": "1", "ANSIBLE_FORKS": "20", "ANSIBLE_PYTHON_INTERPRETER": "/usr/bin/python3",
            "ANSIBLE_SSH_CONTROL_PATH": f"{directory}/control-%%n",
        }  # fmt: skip
        self.control_groups = Path(self.run("findmnt", "-nf", "-t", "cgroup2", "-o", "TARGET").strip())
        self.write(".ssh/config", f"User root\nIdentityFile {BARE}/key\nUserKnownHostsFile {directory}/.ssh/known_hosts\n")
        options = f"-o ControlMaster=auto -o ControlPersist=600 -o ControlPath={directory}/control-%n -o KexAlgorithms=curve25519-sha256"
        self.write("bin/ssh", f'#!/bin/sh\nexec {shutil.which("ssh")} -F {directory}/.ssh/config {options} "$@"\n')
        (directory / "bin/ssh").chmod(0o755)

    @classmethod
    @contextmanager
    def temporary(cls) -> Iterator[Self]:
        print(f"{os.cpu_count()} cores, load {os.getloadavg()[0]:.1f}", flush=True)
        with tempfile.TemporaryDirectory() as directory:
            machines = cls(Path(directory))
            try:
                yield machines
            finally:
                for disk in list(Path(directory).glob("disks/*")):
                    machines.bare("down", disk.name)

    def run(self, *command: str | Path, stdin: str = "", code: int = 0) -> str:
        result = subprocess.run(
            command, cwd=self.directory, env=self.environment, input=stdin, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS
        )
        if result.returncode != code:
            sys.exit(f"{command} exited with {result.returncode}:\n{result.stdout}{result.stderr}")
        return result.stdout

    def bare(self, *arguments: str) -> str:
        return self.run(BARE_SCRIPT, *arguments).strip()

    def shell(self, name: str, script: str, stdin: str = "") -> str:
        """Runs a script on a machine, without SSH."""
        return self.run(BARE_SCRIPT, "at", name, "sh", "-ec", script, stdin=stdin).strip()

    def write(self, path: str, text: str) -> None:
        (self.directory / path).parent.mkdir(parents=True, exist_ok=True)
        (self.directory / path).write_text(text)

    def append(self, path: str, text: str) -> None:
        with (self.directory / path).open("a") as file:
            file.write(text)

    def layer(self, packages: str) -> Path:
        """A saved disk with these packages, which later runs reuse. Each installation of the system has its own key."""
        digest = hashlib.sha256((BARE / "key.pub").read_bytes() + packages.encode()).hexdigest()
        path = CACHE / "layers" / digest[:16]
        if not path.exists():
            path.parent.mkdir(parents=True, exist_ok=True)
            self.bare("up", "template")
            self.shell("template", "echo LANG=C.UTF-8 >/etc/default/locale; apt-get -qq update")
            self.shell("template", f"DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends {packages}")
            self.bare("save", "template", str(path))
            self.bare("down", "template")
        return path

    def start(self, name: str, packages: str) -> None:
        # The SSH configuration has each address, so a machine must not get that of a removed one.
        number = str(11 + len(self.addresses))
        address = self.addresses[name] = self.run("env", f"BM_LAYER={self.layer(packages)}", BARE_SCRIPT, "up", name, number).strip()
        link = self.links[name] = Link(22, address)
        self.append(".ssh/config", f"Host {name} {address}\nHostName 127.0.0.1\nPort {link.port}\n")
        self.append(".ssh/known_hosts", f"[127.0.0.1]:{link.port} {self.shell(name, 'cat /etc/ssh/ssh_host_ed25519_key.pub')}\n")

    def read_usage(self, name: str) -> tuple[int, float]:
        """A machine's latest process ID, which counts its starts of processes and threads, and its CPU seconds."""
        words = (self.control_groups / f"{self.environment['BM_PREFIX']}-{name}/cpu.stat").read_text().split()
        return int(self.shell(name, "echo $$")), int(words[words.index("usage_usec") + 1]) / 1e6

    def measure(self, names: list[str], *commands: list[str | Path]) -> Usage:
        # Otherwise a sync in the commands would write the files of earlier ones.
        os.sync()
        before = {name: self.read_usage(name) for name in names}
        started = time.monotonic()
        for command in commands:
            self.run(*command)
        usage = Usage(time.monotonic() - started, {}, {})
        for name, (first_id, first_seconds) in before.items():
            last_id, last_seconds = self.read_usage(name)
            usage.starts[name] = (last_id - first_id - 1) % PID_MAX
            usage.cpu_seconds[name] = last_seconds - first_seconds
        self.close_connections()
        return usage

    def close_connections(self) -> None:
        for control in self.directory.glob("control-*"):
            self.run("ssh", "-O", "exit", control.name.removeprefix("control-"))
