"""Draws a history from a seed. No I/O, so a seed gives the same operations whatever grid does."""

from contextlib import suppress
from itertools import count
from random import Random

from model import DIRECTORIES, KEYS, MAX_MACHINES, Mesh, require
from operations import COMMANDS, EDITS, FAULTS, InvalidOperation, Operation

# Operations that are seldom valid, or that have many variants, are drawn more often.
WEIGHTS = {
    "database": 0, "using": 0, "toggle": 4, "place": 4, "release": 3, "place-database": 2, "balancers": 2,
    "add-machine": 2, "remove-machine": 3, "move-domain": 3, "widen-persist": 3,
    "rollback": 4, "backup": 2, "restore-files": 3, "bad-release": 2, "refused-rollback": 0,
    "readdress": 2, "snapshot": 2, "revert": 4, "lose-volume": 3, "interrupt": 4, "power-cut": 3,
}
DAMAGES = ("stop", "disable", "crashes", "file", "package", "balancer", "database")
# Words in the progress of every restore, and of every move that has data to copy.
RESTORE_PHASES = ("shutting", "copying", "switching")
MOVE_PHASES = (*RESTORE_PHASES, "verifying", "retiring")


class Generator:
    def __init__(self, seed: int, unsupported: set[str]) -> None:
        self.random = Random(seed)
        # Not drawn, so that it has no effect on the operations of a seed.
        self.is_preinstalled = seed % 4 != 0
        self.unsupported = unsupported
        self.numbers = count(1)
        self.mesh = Mesh()
        self.history: list[Operation] = []
        self.has_untested_backup = False

    def generate(self, length: int) -> list[Operation]:
        while len(self.history) < length:
            try:
                self.append(self.draw_operation() if self.history else self.draw_mesh())
            except InvalidOperation:
                continue
        if self.has_untested_backup:
            self.append("restore")
        for machine in sorted(self.mesh.machines):
            with suppress(InvalidOperation):
                self.append(f"revert {machine}")
        return self.history

    def append(self, line: str) -> None:
        operation = Operation.parse(line)
        mesh = self.mesh.after(operation)
        # Every backup is restored while the mesh still has its databases.
        if self.has_untested_backup and operation.kinds & {"backup", "remove-service"}:
            self.append("restore")
        if operation.kinds & {"backup", "restore"}:
            self.has_untested_backup = "backup" in operation.kinds
        self.mesh = mesh
        self.history.append(operation)

    def choose(self, words: tuple[str, ...]) -> str:
        supported = [word for word in words if word not in self.unsupported]
        return self.random.choices(supported, [WEIGHTS.get(word, 1) for word in supported])[0]

    def name(self, prefix: str) -> str:
        return f"{prefix}{next(self.numbers)}"

    def some(self, machines: list[str]) -> str:
        size = min(self.random.choice([1, 1, 1, 2, 2, 3]), len(machines))
        return " ".join(sorted(self.random.sample(machines, size)))

    def draw_mesh(self) -> str:
        machines = [self.name("m") for _ in range(self.random.randint(1, MAX_MACHINES))]
        edits = [f"add-machine {name}" for name in machines]
        database = f"database {self.choose(('postgresql', 'mariadb'))} {self.random.choice(machines)}"
        edits.append(f"{database} preinstalled" if self.is_preinstalled else database)
        if "firewall" not in self.unsupported:
            edits.append(f"firewall {self.choose(('on', 'off'))}")
        return "; ".join([*edits, self.draw_service(machines)])

    def draw_service(self, machines: list[str]) -> str:
        name = self.name("app")
        chances = {"check": 0.8, "image": 0.3, "stop-first": 0.2, "soak": 0.2}
        keys = [key for key in KEYS if self.random.random() < chances.get(key, 0.5) and key not in self.unsupported]
        edits = [f"add-service {name} {self.name('d')} {self.some(machines)}", f"toggle {name} {' '.join(keys)}"]
        edits += [f"add-persist {name} {path}" for path in DIRECTORIES if self.random.random() < 0.3]
        return "; ".join(edits)

    def draw_operation(self) -> str:
        line = self.draw_edits() if self.random.random() < 0.45 else self.draw_action(self.choose(COMMANDS), self.mesh)
        operation = Operation.parse(line)
        takes_no_fault = operation.kinds & {"reboot", "maintain", "damage", "bad-release", "snapshot", "lose-volume"}
        if self.random.random() < 0.6 or takes_no_fault:
            return line
        return f"{line} ! {self.draw_fault(operation)}"

    def draw_edits(self) -> str:
        edits: list[str] = []
        mesh = self.mesh
        size = self.random.choice([1, 1, 2, 3, 4])
        while len(edits) < size:
            edit = self.draw_action(self.choose(EDITS), mesh)
            try:
                edited = self.mesh.after(Operation.parse("; ".join([*edits, edit])))
            except InvalidOperation:
                continue
            if edited != mesh:
                mesh = edited
                edits.append(edit)
        if self.random.random() < 0.3:
            edits.append(f"using {self.choose(('move', 'all'))}")
        return "; ".join(edits)

    def draw_action(self, kind: str, mesh: Mesh) -> str:
        machines = sorted(mesh.machines)
        machine = self.random.choice(machines)
        match kind:
            case "add-service":
                return self.draw_service(machines)
            case "add-machine":
                return f"{kind} {self.name('m')}"
            case "remove-machine" | "place-database" | "reboot" | "reinstall" | "maintain" | "snapshot" | "revert":
                return f"{kind} {machine}"
            case "readdress":
                return f"{kind} {machine} {self.choose(('', 'clone'))}"
            case "rename-machine":
                return f"{kind} {machine} {self.name('m')}"
            case "firewall":
                return f"{kind} {'off' if mesh.firewall else 'on'}"
            case "backup":
                return f"{kind} {self.choose(('', 'verify'))}"
            case "restore":
                return kind
            case _:
                name = self.random.choice(mesh.services).name
                return f"{kind} {name} {self.draw_arguments(kind, mesh, name)}"

    def draw_arguments(self, kind: str, mesh: Mesh, name: str) -> str:
        service = mesh.service(name)
        domain = self.random.choice(service.domains)
        path = self.random.choice(sorted(service.persist) or DIRECTORIES)
        match kind:
            case "rename-service":
                return self.name("app")
            case "place":
                return self.some(sorted(mesh.machines))
            case "balancers":
                return self.choose(("", self.some(sorted(mesh.machines))))
            case "toggle":
                return " ".join(sorted({self.choose(KEYS), self.choose(KEYS)}))
            case "add-domain":
                return self.name("d")
            case "remove-domain":
                return domain
            case "rename-domain":
                return f"{domain} {self.name('d')}"
            case "move-domain":
                return self.random.choice(sorted(mesh.domains))
            case "add-persist":
                return self.choose(DIRECTORIES)
            case "remove-persist":
                return path
            case "rename-persist":
                return f"{path} {self.choose(DIRECTORIES)}"
            case "lose-volume":
                return f"{path} {self.choose(('', '', 'forever'))}"
            case "bad-release":
                return self.choose(("crash", "check", "build", "migrate"))
            case "rotate":
                return self.choose(("", "", "cut"))
            case "damage":
                return self.random.choice(DAMAGES)
            case _:
                return ""

    def phases(self, operation: Operation) -> tuple[str, ...]:
        """The phases of the move or restore that the operation is certain to need."""
        before, after = self.mesh, self.mesh.after(operation)
        if any(before.host_of(store) != after.host_of(store) for store in before.stores.keys() & after.stores.keys()):
            return MOVE_PHASES
        loses_data = any(before.stores_on(machine) for machine in operation.subjects("reinstall"))
        return RESTORE_PHASES if loses_data or operation.kinds & {"restore", "restore-files"} else ()

    def draw_fault(self, operation: Operation) -> str:
        phases = self.phases(operation)
        kind = self.choose(tuple(kind for kind in FAULTS if phases or kind != "interrupt"))
        machine = self.random.choice(sorted(self.mesh.after(operation).used_machines))
        is_short = operation.kinds & {"backup", "restore", "restore-files"}
        lines = 1 + int(self.random.expovariate(1 if is_short else 1 / 20))
        match kind:
            case "unreachable":
                return f"{kind} {self.random.choice([0, lines])} {machine}"
            case "power-cut":
                return f"{kind} {self.random.choice([lines, lines, 1 + lines // 2, 999])} {machine}"
            case "full-disk":
                free_kib = self.random.choice([0, 64, 256, 4096])
                return f"{kind} {self.random.choice([0, lines])} {machine} {free_kib}"
            case "interrupt":
                return f"{kind} {self.random.choice([*phases, lines])}"
            case "late-dns":
                changes_dns = {"add-service", "add-domain", "rename-domain", "move-domain", "place", "balancers"}
                require(operation.kinds & changes_dns, "no record changes")
                return f"{kind} 0"
            case _:
                return f"{kind} {lines}"
