"""Finds the writes in backups without grid. Dumps and tar files are stored uncompressed."""

import os
import re
import subprocess
from pathlib import Path

from events import FIRST_WRITE

# No other number in an archive is likely to equal that of a write.
NUMBER = re.compile(rb"(?<!\d)\d{%d}(?!\d)" % len(str(FIRST_WRITE)))


def complete_backups(parent: Path) -> list[Path]:
    return [path for path in parent.iterdir() if path.suffix != ".incomplete"]


def saved_writes(backups: list[Path]) -> set[int]:
    identity = Path(os.environ["XDG_CONFIG_HOME"], "grid/identity.txt")
    numbers: set[int] = set()
    for backup in backups:
        for archive in backup.glob("*.age"):
            contents = subprocess.check_output(["age", "--decrypt", "--identity", identity, archive], timeout=60)
            numbers.update(map(int, NUMBER.findall(contents)))
    return numbers
