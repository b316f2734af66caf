"""Runs one command of a page's transcripts, and compares its output with the page. GRID_UPDATE=1 rewrites the page.

Usage: transcript.py GRID EXIT PAGE NUMBER ADDRESS
"""

import contextlib
import os
import pathlib
import pty
import re
import shlex
import socket
import subprocess
import sys

GUIDE_ADDRESS = "203.0.113.10"
TRANSCRIPT = re.compile(r"^\$ grid (?P<arguments>.*)\n(?P<output>(?:.*\n)*?)(?=\n\$ |```)", re.MULTILINE)
VOLATILE = [
    r"\bage1\w+",
    r"--since @\d+",
    r"[\d.]+ (s|bytes|[KM]iB)\b",
    r"\d{4}-\d\d-\d\d(T\d+Z(-\d{9})?| \d\d:\d\d)",
]
SERVICE_LOG = re.compile(r"(?:^( +)app \| .*\n)+", re.MULTILINE)


def run_on_terminal(command: list[str]) -> tuple[int, str]:
    """A dumb terminal gets neither progress bars nor the lines that replace them in a pipe."""
    reader, terminal = pty.openpty()
    variables = os.environ | {"TERM": "dumb", "NO_COLOR": "1"}
    command = ["timeout", "900", *command]
    output = b""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=terminal, stderr=terminal, env=variables) as child:
        os.close(terminal)
        # Linux reports the end of a terminal's output as an error.
        with contextlib.suppress(OSError):
            while chunk := os.read(reader, 4096):
                output += chunk
    return child.returncode, output.decode().replace("\r\n", "\n")


def with_guide_names(output: str, address: str) -> str:
    names = {
        address: GUIDE_ADDRESS,
        os.environ["HOME"]: "/home/maria",
        os.getcwd(): "/home/maria/shop",
        f"maria@{socket.gethostname()}": "maria@lap3",
    }
    for actual, documented in names.items():
        output = output.replace(actual, documented)
    return output


def abridged(log: re.Match[str], shown: str) -> str:
    """The log of a crashing service depends on timing, so only the lines that the page quotes are kept."""
    quoted = [line for line in shown.splitlines(keepends=True) if line in log[0].splitlines(keepends=True)]
    return f"{log[1]}...\n{''.join(quoted)}{log[1]}...\n" if quoted else log[0]


def masked(output: str) -> str:
    return re.sub(" +", " ", re.sub("|".join(VOLATILE), "_", output))


def main() -> None:
    grid, expected_code, path, number, address = sys.argv[1:]
    page = pathlib.Path(path)
    text = page.read_text()
    shown = list(TRANSCRIPT.finditer(text))[int(number) - 1]
    code, output = run_on_terminal([grid, *shlex.split(shown["arguments"].replace(GUIDE_ADDRESS, address))])
    place = f"{page.name}: grid {shown['arguments']}"
    if code != int(expected_code):
        sys.exit(f"{place} exited with {code}, not {expected_code}:\n{output}")
    output = SERVICE_LOG.sub(lambda log: abridged(log, shown["output"]), with_guide_names(output, address))
    if masked(output) == masked(shown["output"]):
        return
    if "GRID_UPDATE" not in os.environ:
        sys.exit(f"{place} now prints:\n{output}GRID_UPDATE=1 tests/run beds guide@one-machine updates the page")
    page.write_text(text[: shown.start("output")] + output + text[shown.end("output") :])


if __name__ == "__main__":
    main()
