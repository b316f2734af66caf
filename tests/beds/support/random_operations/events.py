"""The events of a history: all that the checker knows. Times are those of `time.monotonic`."""

from dataclasses import dataclass

# An application's identity, and `rows` or a directory of uploads.
Store = tuple[str, str]
# Writes are numbered across all stores.
FIRST_WRITE = 7_000_001


@dataclass(frozen=True)
class Write:
    store: Store
    number: int
    start: float
    end: float
    # Without an acknowledgement, the write may or may not have happened.
    error: str | None


@dataclass(frozen=True)
class Read:
    store: Store
    start: float
    numbers: set[int]
    error: str | None


@dataclass(frozen=True)
class Restore:
    """The operator has restored a backup, or returned the machine to a snapshot."""

    store: Store
    backup_start: float
    backup_end: float
    start: float
    end: float


@dataclass(frozen=True)
class Discard:
    """The operator has removed a service or a directory in `persist`, or accepted the loss of a volume."""

    store: Store
    end: float


@dataclass(frozen=True)
class Saved:
    """The writes in a new backup of a store that was available."""

    store: Store
    start: float
    numbers: set[int]


@dataclass(frozen=True)
class Pruning:
    """The writes that some backup had before a command, and that none has after it."""

    end: float
    numbers: set[int]


@dataclass(frozen=True)
class Visit:
    """The distinct answers of one balancer for one domain. Without `expected`, any version may answer."""

    domain: str
    host: int
    answers: set[str]
    error: str | None
    expected: set[str] | None


@dataclass(frozen=True)
class PortScan:
    host: int
    open_ports: set[int]


@dataclass(frozen=True)
class Routine:
    """An operation that must not fail a request to this application."""

    identity: str
    start: float
    end: float


@dataclass(frozen=True)
class Command:
    arguments: list[str]
    # None after a timeout.
    code: int | None
    # The codes that the operator accepts. None if further suggestions may follow.
    expected: set[int] | None


@dataclass(frozen=True)
class Job:
    """A task that a worker has accepted, or a scheduled run."""

    identity: str
    process: str
    number: str
    start: float


@dataclass(frozen=True)
class JobAudit:
    start: float
    unfinished: frozenset[Job]


@dataclass(frozen=True)
class Disruption:
    """A period in which jobs may be lost: all after a fault, or those of a process whose kill grid has reported."""

    start: float
    end: float
    identity: str | None = None
    process: str | None = None


Event = Write | Read | Restore | Discard | Saved | Pruning | Visit | PortScan | Routine | Command | JobAudit | Disruption
