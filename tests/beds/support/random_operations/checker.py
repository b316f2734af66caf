"""Judges each event against the earlier ones. The checker knows neither grid's state nor the declaration."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from events import (
    Command,
    Discard,
    Disruption,
    Event,
    Job,
    JobAudit,
    PortScan,
    Pruning,
    Read,
    Restore,
    Routine,
    Saved,
    Store,
    Visit,
    Write,
)

PUBLIC_PORTS = {22, 80, 443}
PANIC = 101
# The work of each process in application.pl, and the time after which any job has finished or given up.
WORK_SECONDS = {"worker": 4, "job": 30}
JOB_SECONDS = 75


class Violation(Exception):
    pass


@dataclass
class Bounds:
    """The possible contents of a store at one time."""

    required: set[int] = field(default_factory=set)
    forbidden: set[int] = field(default_factory=set)
    # The writes during a restored backup, in order. A state that existed has a prefix of them.
    ordered: list[int] = field(default_factory=list)


class Checker:
    def __init__(self) -> None:
        self.events: list[Event] = []

    def record(self, event: Event) -> None:
        self.events.append(event)
        for violation in self.violations(event):
            raise Violation(violation)

    def violations(self, event: Event) -> Iterator[str]:
        match event:
            case Command(arguments, None):
                yield f"`grid {' '.join(arguments)}` did not end"
            case Command(arguments, code, expected) if code == PANIC or (expected and code not in expected):
                yield f"`grid {' '.join(arguments)}` exited with {code}"
            case Visit(domain, host, _, error, None) if error:
                yield f"{domain} on host {host} worked before the command, and now fails: {error}"
            case Visit(domain, host, answers, error, expected) if expected and (error or answers != expected):
                yield f"after exit 0, {domain} on host {host} gives {error or sorted(answers)}, not {sorted(expected)}"
            case PortScan(host, ports) if ports - PUBLIC_PORTS:
                yield f"host {host} has a firewall, but answers on {sorted(ports - PUBLIC_PORTS)}"
            case Routine(identity, start, end):
                for write in self.writes((identity, "rows")):
                    if write.error and start < write.start < end:
                        yield f"a request to {identity} failed during a routine operation: {write.error}"
                for kill in self.disruptions():
                    if (kill.identity, kill.process) == (identity, "web") and kill.end > start:
                        yield f"the web process of {identity} was killed during a routine operation"
            case JobAudit(start, unfinished):
                for job in unfinished:
                    if job.start + JOB_SECONDS < start and not self.is_excused(job):
                        age = start - job.start
                        yield f"{job.identity}.{job.process} lost job {job.number} of {age:.0f} s ago, unreported"
            case Read():
                yield from self.check_read(event)
            case Saved(store, start, numbers):
                if missing := self.bounds(store, start).required - numbers:
                    yield f"the new backup lacks {len(missing)} acknowledged writes of {'/'.join(store)}"
            case Pruning(end, numbers):
                for store in sorted({write.store for write in self.events if isinstance(write, Write)}):
                    if lost := self.bounds(store, end).required & numbers:
                        yield f"the last backup with {len(lost)} acknowledged writes of {'/'.join(store)} was pruned"

    def disruptions(self) -> list[Disruption]:
        return [event for event in self.events if isinstance(event, Disruption)]

    def is_excused(self, job: Job) -> bool:
        end = job.start + WORK_SECONDS[job.process] + 5
        overlapping = [each for each in self.disruptions() if each.start < end and job.start < each.end]
        return any(each.identity in (None, job.identity) and each.process in (None, job.process) for each in overlapping)

    def check_read(self, read: Read) -> Iterator[str]:
        bounds = self.bounds(read.store, read.start)
        name = "/".join(read.store)
        if read.error:
            yield f"failed to read {name}: {read.error}"
        if lost := sorted(bounds.required - read.numbers):
            yield f"{name} lost {len(lost)} of {len(bounds.required)} acknowledged writes, from {lost[0]} to {lost[-1]}"
        if revived := sorted(bounds.forbidden & read.numbers):
            yield f"{name} has {len(revived)} writes that a restore had to remove, from {revived[0]}"
        present = [number for number in bounds.ordered if number in read.numbers]
        if read.store[1] == "rows" and present != bounds.ordered[: len(present)]:
            yield f"{name} was restored to a state that never existed: {present} of {bounds.ordered}"

    def writes(self, store: Store) -> list[Write]:
        return [event for event in self.events if isinstance(event, Write) and event.store == store]

    def bounds(self, store: Store, time: float) -> Bounds:
        writes = [write for write in self.writes(store) if not write.error and write.end < time]
        resets = [event for event in self.events if isinstance(event, Restore | Discard)]
        resets = [event for event in resets if event.store == store and event.end < time]
        if not resets:
            return Bounds({write.number for write in writes})
        reset = resets[-1]
        bounds = Bounds()
        if isinstance(reset, Restore):
            bounds = self.bounds(store, reset.backup_start)
            later = [write for write in writes if reset.backup_start <= write.end < reset.start]
            bounds.ordered = [write.number for write in later if write.start <= reset.backup_end]
            bounds.forbidden |= {write.number for write in later if write.start > reset.backup_end}
        bounds.required |= {write.number for write in writes if write.start > reset.end}
        return bounds
