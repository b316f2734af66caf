"""Operations and their text form, in which a history is printed and replayed.

    place shop m1 m2; release shop; using move ! kill 12

One line is one operation: a command, or several edits that are pushed together. A fault may follow the `!`.
"""

from dataclasses import dataclass

EDITS = (
    "add-machine", "remove-machine", "readdress", "database", "place-database", "firewall",
    "add-service", "remove-service", "rename-service", "place", "balancers", "toggle", "release",
    "add-domain", "remove-domain", "rename-domain", "move-domain",
    "add-persist", "remove-persist", "rename-persist", "widen-persist", "using",
)
COMMANDS = (
    "bad-release", "rollback", "rotate", "restart", "backup", "restore", "restore-files",
    "reboot", "reinstall", "rename-machine", "maintain", "damage", "refused-rollback",
    "snapshot", "revert", "lose-volume",
)
# The first argument is the number of lines that grid prints before the fault starts. Unlike a time, that number
# selects the same step on a busy machine. A word in its place starts the fault at the first line with that word.
# A power cut whose number is not reached comes just after the command.
FAULTS = ("kill", "terminate", "interrupt", "unreachable", "full-disk", "late-dns", "power-cut")
# A full disk stops a database server only by chance. A kept history uses this fault to repeat that.
DATABASE_CRASH = "database-crash"


class InvalidOperation(Exception):
    pass


@dataclass(frozen=True)
class Action:
    kind: str
    arguments: tuple[str, ...] = ()

    @staticmethod
    def parse(text: str, kinds: tuple[str, ...]) -> "Action":
        kind, *arguments = text.split() or [""]
        if kind not in kinds:
            raise InvalidOperation(f"expected one of {', '.join(kinds)}, but found {kind!r}")
        return Action(kind, tuple(arguments))

    def __str__(self) -> str:
        return " ".join([self.kind, *self.arguments])


@dataclass(frozen=True)
class Operation:
    actions: tuple[Action, ...]
    fault: Action | None = None

    @staticmethod
    def parse(line: str) -> "Operation":
        actions, _, fault = line.partition("!")
        kinds = EDITS if ";" in actions else EDITS + COMMANDS
        return Operation(
            tuple(Action.parse(text, kinds) for text in actions.split(";")),
            Action.parse(fault, (*FAULTS, DATABASE_CRASH)) if fault else None,
        )

    @property
    def kinds(self) -> set[str]:
        return {action.kind for action in (*self.actions, self.fault) if action}

    def subjects(self, kind: str) -> list[str]:
        return [action.arguments[0] for action in self.actions if action.kind == kind]

    @property
    def clones(self) -> list[str]:
        """The machines whose new address leads to a clone of the old host."""
        readdressed = [action.arguments for action in self.actions if action.kind == "readdress"]
        return [name for name, *options in readdressed if options == ["clone"]]

    def __str__(self) -> str:
        actions = "; ".join(map(str, self.actions))
        return f"{actions} ! {self.fault}" if self.fault else actions


def parse_history(text: str) -> list[Operation]:
    return [Operation.parse(line) for line in text.splitlines() if line and not line.startswith("#")]
