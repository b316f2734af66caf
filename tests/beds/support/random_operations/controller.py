"""Runs grid, injects a fault while it runs, and reads its suggestions."""

import os
import re
import signal
import subprocess
import threading
import time
from dataclasses import dataclass
from pathlib import Path

from data_warnings import parse_warnings
from hosts import bare, limit_disk, run_on
from operations import DATABASE_CRASH, Action

COMMAND_SECONDS = 900
COMMANDS_WITH_FINDINGS = ("push", "move", "rollback", "restart", "backup", "restore")


@dataclass
class Result:
    arguments: list[str]
    # None after a timeout.
    code: int | None
    output: str
    # The kind of the fault that started during this command.
    fault: str | None

    def suggestions(self, may_drop_data: bool) -> list[list[str]]:
        """The suggested commands that pursue the declaration and have no placeholder. Dropping data is a last resort."""
        hints = " ".join(re.findall(r"^next:.*(?:\n +.*)*", self.output, re.MULTILINE))
        commands = re.findall(r"`grid ((?:push|move|restore)[^`]*)`", hints)
        complete = [text.split() for text in commands if not re.search(r"NODE|FILE|--retire-balancer", text)]
        safe = [command for command in complete if "--accept-data" not in command]
        # A history wants each machine of a service to have its own uploads.
        is_split = "each machine would have only a part of the files" in " ".join(self.output.split())
        return complete if (may_drop_data or is_split) and not safe else safe


class Fault:
    """Starts at a word, after a number of lines or at the last server's drain, in any of several commands, and ends with that command."""

    def __init__(self, action: Action, machines: dict[str, int]) -> None:
        self.kind = action.kind
        trigger = action.arguments[0]
        self.awaits_drain = trigger == "last-drain"
        self.word = "" if trigger.isdigit() or self.awaits_drain else trigger
        self.remaining_lines = int(trigger) if trigger.isdigit() else 1
        self.host = machines[action.arguments[1]] if len(action.arguments) > 1 else 0
        self.free_kib = int(action.arguments[2]) if len(action.arguments) > 2 else 0
        self.has_started = False

    def applies_to(self, arguments: list[str]) -> bool:
        return self.kind != "interrupt" or arguments[0] in ("move", "restore")

    def counts(self, line: str) -> bool:
        # The output of commands on the machines varies in length, and warnings precede all work.
        return self.word in line and not re.search(r" \| |^warning", line)

    def start(self, process: "subprocess.Popen[str] | None") -> None:
        self.has_started = True
        if self.awaits_drain:
            run_on(self.host, "timeout 60 sh -c 'until grep -rqsx last /var/lib/grid-balancer/drained; do sleep 0.1; done'")
            # The drain follows its mark. The sync commits the journal, so a mark that is not synced comes back empty.
            run_on(self.host, "sleep 3 && echo >/commit && sync /commit")
        if self.kind == "unreachable":
            run_on(self.host, "systemctl stop ssh; pkill -KILL ^sshd || :")
        elif self.kind == "full-disk":
            limit_disk(self.host, self.free_kib)
        elif self.kind == "power-cut":
            bare("cut", f"h{self.host}")
        elif self.kind == DATABASE_CRASH:
            run_on(self.host, "pkill -KILL -x 'postgres|mariadbd'")
        elif process and self.kind == "interrupt":
            # As a terminal does for Ctrl-C.
            os.killpg(process.pid, signal.SIGINT)
        elif process:
            process.send_signal(signal.SIGKILL if self.kind == "kill" else signal.SIGTERM)

    def remove(self) -> None:
        if self.kind == "unreachable":
            run_on(self.host, "systemctl start ssh")
        elif self.kind == "full-disk":
            limit_disk(self.host, None)
        elif self.kind == "power-cut":
            bare("boot", f"h{self.host}")


class Controller:
    def __init__(self, program: Path, directory: Path) -> None:
        self.program = program
        self.directory = directory
        self.fault: Fault | None = None
        self.transcript: list[str] = []
        self.injected: list[str] = []
        self.data_warnings: list[str] = []

    def run(self, arguments: list[str], exposed: bool = True) -> Result:
        fault = self.fault if exposed and self.fault and self.fault.applies_to(arguments) else None
        self.transcript.append(f"$ grid {' '.join(arguments)}    # {time.strftime('%X')}\n")
        start = len(self.transcript)
        # A fault counts lines of text, and only JSON has the kind of a warning.
        is_text = fault or arguments[0] not in COMMANDS_WITH_FINDINGS
        code = self.watch(arguments, fault) if is_text else self.collect_warnings(arguments)
        result = Result(arguments, code, "".join(self.transcript[start:]), None)
        self.transcript.append(f"exit {code}\n")
        if fault and fault.kind == "power-cut" and code == 0 and not (fault.has_started or fault.word):
            fault.remaining_lines = 0
            self.start_if_due(fault, None)
        if fault and fault.has_started:
            fault.remove()
            self.injected.append(fault.kind)
            self.fault, result.fault = None, fault.kind
        return result

    def collect_warnings(self, arguments: list[str]) -> int | None:
        try:
            process = subprocess.run(
                [self.program, "--yes", "--verbose", "--json", *arguments],
                cwd=self.directory, input="", capture_output=True, text=True, timeout=COMMAND_SECONDS, check=False,
            )
        except subprocess.TimeoutExpired as timeout:
            self.transcript += [(output or b"").decode(errors="replace") for output in (timeout.stdout, timeout.stderr)]
            return None
        self.transcript += [process.stdout, process.stderr]
        self.data_warnings += parse_warnings(process.stdout)
        return process.returncode

    def watch(self, arguments: list[str], fault: Fault | None) -> int | None:
        if fault:
            self.start_if_due(fault, None)
        with subprocess.Popen(
            [self.program, "--yes", "--verbose", *arguments],
            cwd=self.directory, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            start_new_session=True,
        ) as process:
            deadline = time.monotonic() + COMMAND_SECONDS
            timer = threading.Timer(COMMAND_SECONDS, process.kill)
            timer.start()
            try:
                self.read_output(process, fault)
                code = process.wait(COMMAND_SECONDS)
            finally:
                timer.cancel()
                process.kill()
        return code if time.monotonic() < deadline else None

    def read_output(self, process: "subprocess.Popen[str]", fault: Fault | None) -> None:
        for line in process.stdout or ():
            self.transcript.append(line)
            if fault and fault.counts(line):
                fault.remaining_lines -= 1
                self.start_if_due(fault, process)

    def start_if_due(self, fault: Fault, process: "subprocess.Popen[str] | None") -> None:
        if fault.remaining_lines == 0:
            self.transcript.append(f"(fault: {fault.kind})\n")
            fault.start(process)
