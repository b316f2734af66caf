"""Runs shellcheck on the scripts that mod.rs has saved in a directory: check.py DIRECTORY.

tests/run checks the style and the data flow of each fragment. Only a whole script shows whether its variables are set.
"""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2] / "src"
SHELLCHECK = [os.environ.get("SHELLCHECK", "shellcheck"), "--extended-analysis=false"]
UNSET_VARIABLE = "SC2154"
# Generated lines assign empty values, also to PATH. A script need not use every variable of a shared fragment.
INTENDED = {"SC1007", "SC2123", "SC2034"}
QUOTED = r"'[^']*'(?:\\''[^']*')*"
# A script may be an argument of another, or the value of a variable.
NESTED = re.compile(rf"(?:-c'? |^\w+=)({QUOTED})", re.MULTILINE)


def strip(text: str) -> str:
    """Removes comments and indentation, as `ShellScript::include` does."""
    lines = (line.lstrip() for line in text.split("\n"))
    return "".join(f"{line}\n" for line in lines if line and not line.startswith("#"))


FRAGMENTS = {path: strip(path.read_text()) for path in sorted(SOURCE.rglob("*.sh"))}


def find_fragments(script: str) -> tuple[Path, ...]:
    stripped = strip(script)
    return tuple(path for path, text in FRAGMENTS.items() if text in stripped)


def find_scripts(text: str) -> Iterator[str]:
    """Yields the scripts that are quoted in `text`, and then the rest of `text` if that has a fragment too."""
    for quoted in NESTED.findall(text):
        if nested := list(find_scripts(quoted[1:-1].replace("'\\''", "'"))):
            yield from nested
            text = text.replace(quoted, "script")
    if find_fragments(text):
        yield text


def is_clean(script: str, fragments: tuple[Path, ...]) -> bool:
    # Only `watch_start` of systemd.sh reads this variable. A default there would change release digests.
    if "watch_start() {" in script and "\nwatch_start\n" not in script:
        script += 'unchecked=""\n'
    # Assembly has removed the fragments' directives.
    waived = INTENDED | {code for path in fragments for code in re.findall(r"SC\d{4}", path.read_text())}
    shell = "bash" if any(path.read_text().startswith("#!/bin/bash\n") for path in fragments) else "sh"
    options = ["--norc", f"--shell={shell}", "--severity=warning", "--exclude", ",".join(waived - {UNSET_VARIABLE})]
    result = subprocess.run(
        [*SHELLCHECK, *options, "-"], input=strip(script), text=True, capture_output=True, timeout=300, check=False
    )
    if result.returncode:
        print("The script of", *(path.relative_to(SOURCE) for path in fragments), result.stdout, result.stderr)
    return result.returncode == 0


def main(directory: Path) -> bool:
    # Scripts with the same fragments and variables differ only in their values.
    scripts = {
        (find_fragments(script), frozenset(re.findall(r"^(\w+)=", script, re.MULTILINE))): script
        for path in sorted(directory.iterdir())
        for script in find_scripts(path.read_text())
    }
    results = [is_clean(script, fragments) for (fragments, _), script in scripts.items()]
    assembled = {path for fragments, _ in scripts for path in fragments}
    # tests/delivery/receive checks the whole receiver, with its comments.
    assembled.update(SOURCE.glob("delivery/receive/*.sh"))
    for path in sorted(FRAGMENTS.keys() - assembled):
        if not is_clean(FRAGMENTS[path], (path,)):
            print("No recorded script has that file. If it is a fragment, make tests/shell/mod.rs record its script.")
            results.append(False)
    return all(results)


if __name__ == "__main__":
    sys.exit(0 if main(Path(sys.argv[1])) else 1)
