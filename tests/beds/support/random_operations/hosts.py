"""The bare machines of a history, and the DNS records that lead to them. A host is the last number of an address."""

import os
import shutil
import subprocess
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

SCRIPT = Path(__file__).resolve().parent.parent / "bare-machines.sh"
# Go's resolver, and so the authority, keeps /etc/hosts for this many seconds.
TTL = 5


def address(host: int) -> str:
    return f"{os.environ['BM_NET']}.{host}"


def bare(*arguments: str, text: str = "", env: dict[str, str] | None = None) -> str:
    return subprocess.check_output([SCRIPT, *arguments], input=text, text=True, env=env, timeout=300)


def run_on(host: int, script: str, text: str = "") -> str:
    return bare("at", f"h{host}", "sh", "-ec", script, text=text)


def limit_disk(host: int, free_kib: int | None) -> None:
    filler = Path(os.environ["BM_DISKS"], f"h{host}/ext4/filler")
    if free_kib is None:
        filler.unlink()
        return
    # The machine may have just taken the remaining space.
    with filler.open("w") as file, suppress(OSError):
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(filler).free - free_kib * 1024)
    assert shutil.disk_usage(filler).free < 100 << 20


@dataclass
class Snapshot:
    directory: Path
    start: float
    end: float
    has_disabled_servers: bool


class Hosts:
    def __init__(self, bed: Path) -> None:
        self.bed = bed
        self.keys: dict[int, str] = {}
        self.records: dict[str, int] = {}
        self.with_disabled_servers: set[int] = set()
        self.snapshots: dict[int, Snapshot] = {}

    def start(self, host: int, has_servers: bool) -> None:
        self.keys[host] = ""
        env = dict(os.environ)
        if has_servers:
            env["BM_LAYER"] = os.environ["SERVER_LAYERS"]
            self.with_disabled_servers.add(host)
        bare("up", f"h{host}", str(host), env=env)
        # The only trusted root, since OpenSSL parses all of them at each start.
        trust = "tee /etc/ssl/certs/ca-certificates.crt >/usr/local/share/ca-certificates/acme.crt"
        script = f"{trust}; sync -f /; cat /etc/ssh/ssh_host_ed25519_key.pub"
        self.trust(host, run_on(host, script, (self.bed / "api.pem").read_text()))

    def clone(self, source: int, host: int) -> None:
        self.trust(host, self.keys[source])
        bare("clone", f"h{source}", f"h{host}", str(host))
        if source in self.with_disabled_servers:
            self.with_disabled_servers.add(host)

    def trust(self, host: int, host_key: str) -> None:
        self.keys[host] = host_key
        known = "".join(f"{address(each)} {key}" for each, key in self.keys.items())
        (Path.home() / ".ssh/known_hosts").write_text(known)

    def enable_server(self, host: int, server: str) -> None:
        """Starts a preinstalled server as its package would. Only once, since any later repair is grid's job."""
        if host in self.with_disabled_servers:
            self.with_disabled_servers.remove(host)
            run_on(host, f"systemctl enable --quiet --now {server}")
            if server == "mariadb":
                run_on(host, "systemctl enable --quiet mariadb.socket")
            run_on(host, "sync -f /")

    def reboot(self, host: int) -> None:
        bare("reboot", f"h{host}")

    def snapshot(self, host: int) -> None:
        directory, start = self.bed / f"h{host}.snapshot", time.monotonic()
        shutil.rmtree(directory, ignore_errors=True)
        bare("snapshot", f"h{host}", str(directory))
        self.snapshots[host] = Snapshot(directory, start, time.monotonic(), host in self.with_disabled_servers)

    def revert(self, host: int) -> Snapshot:
        snapshot = self.snapshots[host]
        bare("revert", f"h{host}", str(snapshot.directory))
        if snapshot.has_disabled_servers:
            self.with_disabled_servers.add(host)
        return snapshot

    def destroy(self, host: int) -> None:
        del self.keys[host]
        bare("down", f"h{host}")

    def keep_only(self, hosts: set[int]) -> None:
        for host in self.keys.keys() - hosts:
            self.destroy(host)

    def point(self, records: dict[str, int]) -> None:
        if records.items() <= self.records.items():
            return
        self.records |= records
        lines = "".join(f"{address(host)} {domain}.example\n" for domain, host in self.records.items())
        bare("at", "ca", "tee", "/etc/hosts", text=lines)
        time.sleep(TTL)
