"""Starts the applications' scheduled runs, and reads the progress of all jobs from the machines' journals."""

import re
import time
from collections.abc import Iterable

from checker import JOB_SECONDS, Checker
from events import Job, JobAudit
from hosts import run_on
from model import Mesh

ENTRY = re.compile(r"^\[ *([\d.]+)\] .*: job (accepted|finished) (\S+) (\S+) (\S+)$", re.MULTILINE)


class Jobs:
    def __init__(self, checker: Checker) -> None:
        self.checker = checker
        self.pending: dict[Job, int] = {}
        self.accepted: set[str] = set()
        self.finished: set[str] = set()
        # By host, the time from which a clone's jobs count. Servers rightly refuse a clone until it is deployed.
        self.admissions: dict[int, float] = {}

    def start_runs(self, mesh: Mesh) -> None:
        """As the timer would, so that a run is in progress during the next operation."""
        for service in mesh.services:
            unit = f"grid.bed.{service.name}.job"
            for host in mesh.hosts(service.machines if "schedule" in service.keys else []):
                run_on(host, f"! systemctl -q is-active {unit}.timer || systemctl start --no-block {unit}")

    def audit(self, hosts: Iterable[int]) -> None:
        """Omits the jobs of hosts that the operator has destroyed. The machines share this computer's clock."""
        start, running = time.monotonic(), set(hosts)
        for host in sorted(running):
            journal = run_on(host, "journalctl -qb -o short-monotonic --grep '^job (accepted|finished) ' || :")
            for seconds, state, identity, process, number in ENTRY.findall(journal):
                if state == "finished":
                    self.finished.add(number)
                elif number not in self.accepted:
                    self.accepted.add(number)
                    self.pending[Job(identity, process, number, float(seconds))] = host
        unfinished = {job: host for job, host in self.pending.items() if job.number not in self.finished}
        admitted = {job: host for job, host in unfinished.items() if job.start > self.admissions.get(host, 0)}
        self.pending = {job: host for job, host in admitted.items() if host in running}
        self.checker.record(JobAudit(start, frozenset(self.pending)))

    def await_accepted(self, hosts: Iterable[int]) -> None:
        end = time.monotonic()
        while any(job.start < end and not self.checker.is_excused(job) for job in self.pending):
            assert time.monotonic() < end + 2 * JOB_SECONDS
            time.sleep(2)
            self.audit(hosts)
