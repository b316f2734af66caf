"""Runs a command on a terminal of 30 rows and 100 columns.

    terminal.py [EXPECTED KEYS]... -- COMMAND...

Types each KEYS once EXPECTED has appeared; `resize` enlarges the window instead. A repeated EXPECTED must appear again.
Prints the terminal's output, then `[restored]` if the terminal is back in canonical mode,
and exits as the command did.
"""

import os
import pty
import select
import signal
import sys
import termios

split = sys.argv.index("--")
steps, command = sys.argv[1:split], sys.argv[split + 1 :]
pid, terminal = pty.fork()
if pid == 0:
    termios.tcsetwinsize(0, (30, 100))
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # a background job inherits an ignored one
    os.execvp(command[0], command)
shown = b""
answered: list[str] = []
while True:
    if not select.select([terminal], [], [], 60)[0]:
        os.kill(pid, 9)
        break
    try:
        shown += os.read(terminal, 4096)
    except OSError:
        break
    if steps and shown.count(steps[0].encode()) > answered.count(steps[0]):
        answered.append(steps[0])
        keys, steps = steps[1], steps[2:]
        if keys == "resize":
            termios.tcsetwinsize(terminal, (40, 120))
        else:
            os.write(terminal, keys.encode())
_, status = os.waitpid(pid, 0)
if termios.tcgetattr(terminal)[3] & termios.ICANON:
    shown += b"[restored]"
sys.stdout.buffer.write(shown)
sys.exit(os.waitstatus_to_exitcode(status) % 256)
