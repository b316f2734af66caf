"""Decides whether a history explains a warning of the kind `data`. No I/O."""

import json
import re
from collections.abc import Iterator

from operations import DATABASE_CRASH, FAULTS, Operation

ALL_FAULTS = {*FAULTS, DATABASE_CRASH} - {"late-dns"}
PERSIST_EDITS = {"remove-persist", "rename-persist"}
LOSSES = PERSIST_EDITS | {"remove-service", "place", "reinstall", "revert", "lose-volume", "restore", "restore-files"}
MOVES = {"place-database", "readdress", "rename-service"}
# The first pattern that matches gives the operations that can cause a warning. Renaming a machine is never one.
CAUSES = {
    # The worker writes this file as it starts, so only a version without the same worker lacks it.
    r"state\.json": {"toggle"} | ALL_FAULTS,
    # Clients upload during each backup.
    r"changed while it was read": {"backup", "reinstall", "lose-volume"},
    # Without `migrate`, a new application creates its tables at the first visit.
    r"has no table, although": {"add-service"},
    r"unlike in": LOSSES,
    r"": LOSSES | MOVES | ALL_FAULTS,
}


def parse_warnings(output: str) -> Iterator[str]:
    """The messages in a JSON document, or in a sequence of events."""
    while output := output.lstrip():
        document, end = json.JSONDecoder().raw_decode(output)
        output = output[end:]
        for finding in document.get("findings", []):
            if finding["kind"] == "data" and finding["severity"] in ("warning", "fault"):
                yield finding["message"]


def has_cause(warning: str, history: list[Operation]) -> bool:
    causes = next(kinds for pattern, kinds in CAUSES.items() if re.search(pattern, warning))
    first, *later = (operation.kinds for operation in history)
    # In the first operation, `toggle` only declares keys.
    return any(kinds & causes for kinds in [first - {"toggle"}, *later])
