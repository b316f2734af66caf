"""Carries out operations as an operator would, with the manual's procedures and grid's suggestions."""

import re
import shutil
import tempfile
import time
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from archives import complete_backups, saved_writes
from checker import Checker, Violation
from clients import Clients, scan_ports
from controller import Controller, Fault, Result
from data_warnings import has_cause
from events import Command, Discard, Disruption, Pruning, Restore, Routine, Saved, Store
from hosts import Hosts, run_on
from jobs import Jobs
from model import Mesh, Service
from operations import DATABASE_CRASH, Operation
from project import Project
from volumes import Volume

MAX_SUGGESTIONS = 3
PUSH = ["push", "--behind"]
PROBE = ["status", "--probe", "--exit-code"]
# The time that a machine gets to boot, or to finish a send whose controller is gone.
RECOVERY_SECONDS = 90
ROUTINE_KINDS = {"release", "rollback", "rotate", "restart", "backup", "maintain", "add-machine", "add-domain"}
# These stop the application on purpose, or make its data too old for it until the suggested migration.
DISRUPTIVE_KINDS = {"restore", "restore-files", "reinstall", "damage", "revert", "lose-volume"}
REPORTED_KILL = re.compile(r"(\w+)\.(web|worker|job)(?:\.service was (?:killed|stopped)| on \S+ loses its account)")
DAMAGES = {
    "stop": "systemctl stop grid.bed.{name}.web",
    "disable": "systemctl --quiet disable grid.bed.{name}.web",
    "crashes": "for i in 1 2; do until systemctl -q is-active grid.bed.{name}.web; do sleep 1; done; "
    "systemctl kill -s KILL grid.bed.{name}.web 2>&1 || :; sleep 3; done",
    "file": "echo >>/var/lib/grid/bed/current/services/{name}/application.pl",
    "package": "dpkg --remove hello",
    "balancer": "systemctl stop grid-balancer",
    "database": "systemctl stop '{server}*'",
}


@dataclass
class Backup:
    directory: Path
    start: float
    end: float


class Driver:
    def __init__(self, program: Path, project: Project) -> None:
        self.project = project
        self.checker = Checker()
        self.hosts = Hosts(project.bed)
        self.clients = Clients(self.hosts, self.checker)
        self.jobs = Jobs(self.checker)
        self.controller = Controller(program, project.directory)
        self.before = self.mesh = Mesh()
        self.operation = Operation(())
        self.history: list[Operation] = []
        self.backups: list[Backup] = []
        self.backup_parent = project.directory / "backups"
        self.backup_parent.mkdir()
        self.patience = 0

    def close(self) -> None:
        self.clients.stopped.set()
        self.hosts.keep_only(set())

    def perform(self, operation: Operation) -> None:
        self.controller.transcript.clear()
        self.controller.data_warnings.clear()
        self.history.append(operation)
        if operation.kinds & {"remove-machine", "rename-machine", "readdress", "reinstall"}:
            self.move_dns()
        self.operation, self.before, self.mesh = operation, self.mesh, self.mesh.after(operation)
        self.patience = 0
        self.end_rollbacks()
        self.prepare()
        self.jobs.start_runs(self.before)
        start, faults = time.monotonic(), len(self.controller.injected)
        self.jobs.audit(self.hosts.keys)
        self.clients.open_streams([each.domains[0] for each in self.before.services if "stream" in each.keys])
        self.controller.fault = Fault(operation.fault, self.mesh.machines) if operation.fault else None
        self.dispatch()
        for machine in operation.clones:
            self.jobs.admissions[self.mesh.machines[machine]] = time.monotonic()
        if self.controller.fault and self.controller.fault.word:
            raise Violation(f"the fault did not start, since no line had the word {self.controller.fault.word!r}")
        self.controller.fault = None
        if "late-dns" not in operation.kinds or "readdress" in operation.kinds:
            self.move_dns()
        self.retire_hosts()
        self.observe()
        self.audit_warnings()
        self.audit_jobs(start, had_fault=len(self.controller.injected) > faults)
        if operation.kinds <= ROUTINE_KINDS and not self.cuts_account():
            for service in self.mesh.services:
                if "check" in service.keys and not service.rolled_back:
                    self.checker.record(Routine(service.identity, start, time.monotonic()))

    def end_rollbacks(self) -> None:
        """A rollback would hold the version that the operation releases."""
        kept = {service.identity for service in self.mesh.services if service.rolled_back}
        for service in self.before.services:
            if service.rolled_back and service.identity not in kept:
                self.expect(0, ["rollback", service.name, "--end"])

    def start_hosts(self) -> None:
        for host in set(self.mesh.machines.values()) - self.hosts.keys.keys():
            self.hosts.start(host, self.mesh.is_preinstalled)
        self.hosts.enable_server(self.mesh.machines[self.mesh.database], self.mesh.server)

    def clone_hosts(self) -> None:
        """The old host then takes a write to each store, which its clone lacks."""
        for machine in set(self.operation.clones):
            self.hosts.clone(self.before.machines[machine], self.mesh.machines[machine])
            for store in self.before.stores_on(machine):
                self.clients.await_write(store)

    def prepare(self) -> None:
        self.clone_hosts()
        self.start_hosts()
        self.project.write(self.mesh)
        self.withdraw_balancers()
        if "late-dns" not in self.operation.kinds:
            self.publish_domains()
        self.clients.keep_only(set(self.mesh.stores))

    def dispatch(self) -> None:
        action = self.operation.actions[0]
        match action.kind, action.arguments:
            case "bad-release", (name, defect):
                self.project.write(self.mesh, {name: defect})
                self.expect(4, PUSH)
                self.visit_earlier_sites()
                self.project.write(self.mesh)
                self.pursue(PUSH)
            case "rollback", (name,):
                # A second rollback would go further back.
                self.pursue(["rollback", name], retry=PUSH)
            case "refused-rollback", (name,):
                self.expect(2, ["rollback", name])
                self.expect(0, PUSH)
            case "rotate", (name, *options):
                self.expect(0, ["rotate", f"db/{name}", *(f"--{option}" for option in options)])
                self.pursue(PUSH)
            case "restart", (name,):
                self.pursue(["restart", name], retry=PUSH)
            case "backup", flags:
                self.backups.append(self.back_up([f"--{flag}" for flag in flags]))
            case "restore", _:
                self.restore_databases()
            case "restore-files", (name,):
                saved = self.mesh.saved(self.mesh.service(name))
                arguments = [name, str(self.backups[-1].directory / f"{saved.name}.age")]
                self.restore(self.backups[-1], arguments, [(saved.identity, path) for path in saved.directories])
            case "reboot", (machine,):
                self.hosts.reboot(self.mesh.machines[machine])
                self.patience = RECOVERY_SECONDS
            case "reinstall", (machine,):
                self.reinstall(machine)
            case "snapshot", (machine,):
                self.hosts.snapshot(self.mesh.machines[machine])
            case "revert", (machine,):
                self.revert(machine)
            case "lose-volume", (name, path, *options):
                self.lose_volume(self.mesh.service(name), path, is_forever=bool(options))
            case "rename-machine", (old, new):
                self.expect(0, ["forget", old])
                self.pursue(["push", new, "--take-over"])
            case "maintain", (machine,):
                self.maintain(machine)
            case "damage", (name, damage):
                self.damage(self.mesh.service(name), damage)
            case _:
                self.deploy_edits()

    # --- commands

    def expect(self, code: int, arguments: list[str]) -> Result:
        result = self.controller.run(arguments, exposed=False)
        self.checker.record(Command(arguments, result.code, {code}))
        return result

    def pursue(self, arguments: list[str], retry: list[str] | None = None) -> list[Result]:
        """Runs a command, and then grid's suggestions until one exits with 0. A fault restarts their count."""
        may_drop_data = bool(self.operation.kinds & {"remove-service", "remove-persist", "rename-persist", "revert"})
        results: list[Result] = []
        tried: list[list[str]] = []
        while True:
            result = self.controller.run(arguments)
            results.append(result)
            tried = [[]] if result.fault else [*tried, arguments]
            # The first suggestion, unless it has failed already and there is another.
            following = sorted(result.suggestions(may_drop_data), key=tried.count)
            if result.fault:
                following.append(retry or arguments)
            is_last = not following or len(tried) > MAX_SUGGESTIONS
            self.checker.record(Command(arguments, result.code, {0} if is_last else None))
            self.publish_domains()
            self.patience = RECOVERY_SECONDS if result.fault in ("full-disk", "power-cut") else 0
            if result.code == 0:
                return results
            if result.fault == "interrupt":
                self.visit_after_interrupt()
            elif not any(self.may_be_down(each) or self.has_crashed_database(each) for each in results):
                self.visit_earlier_sites()
            arguments = following[0]

    def cuts_account(self) -> bool:
        return self.operation.actions[0].arguments[1:] == ("cut",)

    def may_be_down(self, result: Result) -> bool:
        """Whether the operation has a pause, which lasts until a later command if a fault interrupts it."""
        kinds = self.operation.kinds
        is_move = result.arguments[0] == "move"
        if kinds & DISRUPTIVE_KINDS or (is_move and "readdress" in kinds):
            return True
        stops_first = any("stop-first" in service.keys for service in self.mesh.services) and "place" in kinds
        has_pause = is_move or stops_first or self.cuts_account() or "rename-service" in kinds
        return has_pause and result.fault not in (None, "late-dns") and not self.starts_without_balancer()

    def has_crashed_database(self, result: Result) -> bool:
        """Whether the fault left the server down. Debian does not restart a PostgreSQL that a full disk has stopped."""
        fault = self.operation.fault
        if not fault or result.fault not in ("full-disk", DATABASE_CRASH):
            return False
        # A server that was stopped on purpose is inactive, not failed.
        script = f"systemctl list-units --failed --no-legend '{self.mesh.server}*'"
        return bool(run_on(self.mesh.machines[fault.arguments[1]], script).strip())

    def starts_without_balancer(self) -> bool:
        """Whether a declared balancer is unreachable from the start, so that no pause may begin."""
        fault = self.operation.fault
        if not fault or fault.kind != "unreachable":
            return False
        delay, machine = fault.arguments
        return delay == "0" and all(machine in service.balancers for service in self.mesh.services)

    def deploy_edits(self) -> None:
        for machine in self.operation.subjects("remove-machine"):
            self.expect(0, ["forget", machine])
        commands = {"move": ["move"], "all": ["push", "--all"]}
        self.pursue(next((commands[name] for name in self.operation.subjects("using")), PUSH))
        for store in self.before.declared_stores ^ self.mesh.declared_stores:
            self.checker.record(Discard(store, time.monotonic()))

    def retire_hosts(self) -> None:
        self.hosts.keep_only(set(self.mesh.machines.values()))
        if "readdress" in self.operation.kinds:
            for machine in set(re.findall(r"`grid forget (\S+) --left-behind`", self.expect(0, ["status"]).output)):
                self.expect(0, ["forget", machine, "--left-behind"])
                self.pursue(PUSH)

    def maintain(self, machine: str) -> None:
        # The drain of a last server is refused, and the hold applies anyway.
        arguments = ["hold", machine, "maintenance", "--drain"]
        result = self.controller.run(arguments)
        self.checker.record(Command(arguments, result.code, {0, 4}))
        if result.code == 0:
            self.visit_target(drained=machine)
        self.expect(0, ["unhold", machine])
        self.pursue(PUSH)

    def damage(self, service: Service, damage: str) -> None:
        machine = {"balancer": service.balancers[0], "database": self.mesh.database}.get(damage, service.machines[0])
        run_on(self.mesh.machines[machine], DAMAGES[damage].format(name=service.name, server=self.mesh.server))
        self.expect(6, PROBE)
        self.pursue(["push", "--all"])
        self.expect(0, PROBE)

    def revert(self, machine: str) -> None:
        host = self.mesh.machines[machine]
        # Until the push, the machine may serve an old copy of data that has moved away.
        self.clients.keep_only(self.before.snapshots[host])
        start = time.monotonic()
        snapshot = self.hosts.revert(host)
        for store in self.mesh.stores_on(machine):
            self.checker.record(Restore(store, snapshot.start, snapshot.end, start, time.monotonic()))
        self.pursue(["push", "--all"])

    def lose_volume(self, service: Service, path: str, is_forever: bool) -> None:
        machine = service.machines[0]
        volume = Volume(self.mesh.machines[machine], service.name, path)
        volume.create()
        self.pursue(["push", machine])
        self.back_up([])
        volume.omit_at_boot()
        self.hosts.reboot(volume.host)
        with self.pruning_backup() as arguments:
            result = self.controller.run([*arguments, "--verify"])
        self.checker.record(Command(result.arguments, result.code, {4}))
        self.expect(6, PROBE)
        if is_forever:
            self.give_up_volume(service, (service.identity, path))
        else:
            volume.mount()
        self.pursue(["push", machine])
        self.expect(0, PROBE)

    def give_up_volume(self, service: Service, store: Store) -> None:
        self.clients.keep_only(self.mesh.stores.keys() - {store})
        self.expect(0, ["forget", "--volume", service.name])
        # The second backup follows one that is empty too.
        self.back_up_and_prune(["--verify"])
        self.back_up_and_prune([])
        self.checker.record(Discard(store, time.monotonic()))
        self.back_up_and_prune(["--accept-empty"])

    # --- backups

    def back_up(self, flags: list[str]) -> Backup:
        """Keeps a copy for later restores, since the next backup prunes this one."""
        start = time.monotonic()
        directory = Path(tempfile.mkdtemp(prefix="backup-", dir=self.project.directory))
        if "backup --all" in self.project.unsupported:
            for name in ["db", *(service.name for service in self.mesh.services if service.persist)]:
                self.expect(0, ["backup", name, str(directory / f"{name}.age")])
        else:
            shutil.copytree(self.back_up_and_prune(flags), directory, dirs_exist_ok=True)
        numbers = saved_writes([directory])
        for store in self.mesh.stores:
            self.checker.record(Saved(store, start, numbers))
        return Backup(directory, start, time.monotonic())

    def back_up_and_prune(self, flags: list[str]) -> Path:
        earlier = set(complete_backups(self.backup_parent))
        with self.pruning_backup() as arguments:
            self.complete([*arguments, *flags])
        new = set(complete_backups(self.backup_parent)) - earlier
        if not new:
            raise Violation("`grid backup --all` exited with 0, but left no new complete backup")
        return max(new)

    @contextmanager
    def pruning_backup(self) -> Iterator[list[str]]:
        """Gives the command, and afterwards records the writes that it has pruned."""
        numbers = saved_writes(complete_backups(self.backup_parent))
        yield ["backup", "--all", str(self.backup_parent), "--keep", "1"]
        self.checker.record(Pruning(time.monotonic(), numbers - saved_writes(complete_backups(self.backup_parent))))

    def complete(self, arguments: list[str]) -> None:
        """Repeats a command that a fault has hit, since the suggestions may only have undone it."""
        first, *later = self.pursue(arguments)
        if first.fault and later and all(result.arguments != arguments for result in later):
            self.pursue(arguments)

    def restore(self, backup: Backup, arguments: list[str], restored: list[Store]) -> None:
        start = time.monotonic()
        self.complete(["restore", *arguments])
        for store in restored:
            self.checker.record(Restore(store, backup.start, backup.end, start, time.monotonic()))

    def restore_databases(self) -> None:
        backup = self.backups[-1]
        saved = {service.identity for service in self.mesh.backed_up}
        identities = sorted(saved & self.mesh.identities)
        only = [] if saved <= self.mesh.identities else [f"--only={identity}" for identity in identities]
        self.restore(backup, ["db", str(backup.directory / "db.age"), *only], [(each, "rows") for each in identities])

    def reinstall(self, machine: str) -> None:
        fault, self.controller.fault = self.controller.fault, None
        backup = self.back_up([])
        self.controller.fault = fault
        self.hosts.destroy(self.mesh.machines[machine])
        self.start_hosts()
        arguments = ["--all", str(backup.directory)]
        if machine == self.mesh.database or self.mesh.services_with_files(machine):
            self.restore(backup, arguments, self.mesh.stores_on(machine))
        elif machine in self.mesh.used_machines:
            # A second recovery might find nothing to do, which is an error.
            self.pursue(["restore", *arguments], retry=["push", "--all"])
        else:
            self.pursue(["push", machine])

    # --- DNS

    def balancers(self, mesh: Mesh) -> dict[str, list[int]]:
        return {domain: mesh.hosts(service.balancers) for domain, service in mesh.domains.items()}

    def publish_domains(self) -> None:
        balancers = self.balancers(self.mesh)
        self.hosts.point({domain: balancers[domain][0] for domain in balancers.keys() - self.hosts.records.keys()})

    def withdraw_balancers(self) -> None:
        """If one of a domain's balancers remains, the others leave DNS before the push."""
        earlier = self.balancers(self.before)
        records = {}
        for domain, hosts in self.balancers(self.mesh).items():
            remaining = [host for host in hosts if host in earlier.get(domain, [])]
            if remaining and self.hosts.records[domain] in set(earlier[domain]) - set(hosts):
                records[domain] = remaining[0]
        self.hosts.point(records)

    def move_dns(self) -> None:
        balancers = self.balancers(self.mesh).items()
        records = {domain: hosts[0] for domain, hosts in balancers if self.hosts.records[domain] not in hosts}
        if records and "readdress" not in self.operation.kinds:
            self.visit_target()
        self.hosts.point(records)
        status = self.expect(0, ["status"]).output
        for machine in sorted(set(re.findall(r"`grid push --retire-balancer (\S+)`", status))):
            self.pursue(["push", "--retire-balancer", machine])

    # --- observations

    def audit_warnings(self) -> None:
        for warning in self.controller.data_warnings:
            if not has_cause(warning, self.history):
                raise Violation(f"no operation explains the warning: {warning}")

    def audit_jobs(self, start: float, had_fault: bool) -> None:
        end = time.monotonic()
        identities = {name: each.identity for each in self.before.services + self.mesh.services for name in each.names}
        if had_fault or self.operation.kinds & {"reboot", "reinstall", "damage", "revert", "lose-volume"}:
            self.checker.record(Disruption(start, end))
        # A cut takes the account from a running daemon on purpose.
        if self.cuts_account():
            self.checker.record(Disruption(start, end, identities[self.operation.subjects("rotate")[0]], "worker"))
        for name, process in REPORTED_KILL.findall("".join(self.controller.transcript)):
            self.checker.record(Disruption(start, end, identities[name], process))
        self.jobs.audit(self.hosts.keys)

    def visit_earlier_sites(self, except_for: Collection[str] = ()) -> None:
        for domain in sorted(self.before.domains.keys() & self.mesh.domains.keys() - set(except_for)):
            self.checker.record(self.clients.visit(domain, self.hosts.records[domain], None, RECOVERY_SECONDS))

    def visit_after_interrupt(self) -> None:
        """Ctrl-C leaves no site down. A site may still need a new DNS record, or a migration of restored rows."""
        if "reinstall" in self.operation.kinds:
            return
        domains = self.mesh.domains
        exempt = {domain for domain in domains if self.hosts.records[domain] not in self.mesh.machines.values()}
        if "restore" in self.operation.kinds:
            saved = {service.label for service in self.mesh.backed_up}
            exempt |= {domain for domain, each in domains.items() if "migrate" in each.label and each.label not in saved}
        self.visit_earlier_sites(exempt)

    def visit_target(self, drained: str | None = None) -> None:
        for domain, service in self.mesh.domains.items():
            machines = set(service.machines) - {drained} or set(service.machines)
            expected = {f"{service.label} {machine}" for machine in machines}
            for host in {self.hosts.records[domain], *self.mesh.hosts(service.balancers)}:
                self.checker.record(self.clients.visit(domain, host, expected, self.patience))

    def observe(self) -> None:
        self.visit_target()
        targets = {store: service.domains[0] for store, service in self.mesh.stores.items()}
        self.clients.write_to(targets)
        for store, domain in targets.items():
            self.checker.record(self.clients.read(store, domain))
        if self.mesh.firewall:
            for host in self.mesh.machines.values():
                self.checker.record(scan_ports(host))
