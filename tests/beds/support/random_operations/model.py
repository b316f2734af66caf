"""The mesh that the operator intends, and the effect of each operation on that intention. No I/O."""

from copy import deepcopy
from dataclasses import dataclass, field

from events import Store
from operations import Action, InvalidOperation, Operation

KEYS = (
    "assets", "build", "check", "dependencies", "image", "migrate", "overlap", "private", "rollout",
    "schedule", "secret", "setup", "soak", "stop-first", "stream", "user", "worker",
)
# The application writes to these directories. `storage/` in `persist` covers the last two.
DIRECTORIES = ("uploads", "media", "storage/photos", "storage/videos")
MAX_MACHINES = 4
MAX_SERVICES = 2


def require(condition: object, reason: str) -> None:
    if not condition:
        raise InvalidOperation(reason)


@dataclass
class Service:
    # Oldest first. The first name identifies the application and its database.
    names: list[str]
    machines: list[str]
    domains: list[str]
    declared_balancers: list[str] = field(default_factory=list)
    persist: set[str] = field(default_factory=set)
    keys: set[str] = field(default_factory=set)
    version: int = 1
    # The label to which a rollback would return, and the one that a rollback has made the target.
    previous: str | None = None
    rolled_back: str | None = None
    # The hosts that have run the service since the previous version, and so have its image.
    previous_hosts: set[int] = field(default_factory=set)

    @property
    def identity(self) -> str:
        return self.names[0]

    @property
    def name(self) -> str:
        return self.names[-1]

    @property
    def balancers(self) -> list[str]:
        return self.declared_balancers or self.machines

    @property
    def features(self) -> str:
        """The keys whose effect the application verifies."""
        return "+".join(sorted(self.keys & {"assets", "build", "dependencies", "migrate", "secret"}))

    @property
    def label(self) -> str:
        """The application's answer when it runs the target version."""
        return self.rolled_back or f"{self.identity}:{self.version}:{self.features}"

    @property
    def directories(self) -> set[str]:
        return {path for path in DIRECTORIES if {path, path.split("/")[0]} & self.persist}

    def validate(self) -> None:
        require(self.machines and 1 <= len(self.domains) <= 3, "a service has machines, and one to three domains")
        require(self.keys <= set(KEYS), "unknown key")
        require("check" in self.keys or "overlap" not in self.keys, "overlap needs check")
        nested = any(path.startswith("storage/") for path in self.persist)
        require(not (nested and "storage" in self.persist), "a persist path lies inside another")


@dataclass
class Mesh:
    # Each machine's host, which is the last number of its address.
    machines: dict[str, int] = field(default_factory=dict)
    last_host: int = 20
    server: str = ""
    is_preinstalled: bool = False
    database: str = ""
    firewall: bool = False
    services: list[Service] = field(default_factory=list)
    backed_up: list[Service] = field(default_factory=list)
    # For each host with a snapshot, the stores that have stayed in their places since.
    snapshots: dict[int, set[Store]] = field(default_factory=dict)

    def service(self, name: str) -> Service:
        for service in self.services:
            if name in service.names:
                return service
        raise InvalidOperation(f"no service {name}")

    @property
    def identities(self) -> set[str]:
        return {service.identity for service in self.services}

    @property
    def domains(self) -> dict[str, Service]:
        return {domain: service for service in self.services for domain in service.domains}

    @property
    def used_machines(self) -> set[str]:
        return {self.database}.union(*(service.machines + service.balancers for service in self.services))

    @property
    def stores(self) -> dict[Store, Service]:
        """Uploads count where a service has one machine."""
        return {
            (service.identity, name): service
            for service in self.services
            for name in ["rows", *sorted(service.directories if len(service.machines) == 1 else [])]
        }

    @property
    def declared_stores(self) -> set[Store]:
        return {(service.identity, name) for service in self.services for name in ["rows", *service.directories]}

    def host_of(self, store: Store) -> int:
        return self.machines[self.database if store[1] == "rows" else self.stores[store].machines[0]]

    def stores_on(self, machine: str) -> list[Store]:
        return [store for store in self.stores if self.host_of(store) == self.machines[machine]]

    def place_of(self, store: Store) -> tuple[int, str]:
        """The host, and the entry of a directory."""
        service, path = self.stores[store], store[1]
        entry = f"{service.name}/{path if path in service.persist else 'storage'}"
        return self.host_of(store), "" if path == "rows" else entry

    def services_with_files(self, machine: str) -> list[Service]:
        return [service for service in self.services if service.persist and machine in service.machines]

    def hosts(self, machines: list[str]) -> list[int]:
        return [self.machines[name] for name in machines]

    def after(self, operation: Operation) -> "Mesh":
        mesh = deepcopy(self)
        for action in operation.actions:
            try:
                mesh.apply(action)
            except (KeyError, ValueError) as error:
                raise InvalidOperation(f"{action}: {error!r}") from error
        for name in operation.subjects("remove-machine"):
            require(name in self.machines.keys() - self.used_machines, "a machine is emptied before it is removed")
        for name in operation.clones:
            require(name in self.machines.keys() & mesh.machines.keys(), "a clone replaces a running machine")
        mesh.validate()
        unmoved = {each for each in self.stores.keys() & mesh.stores.keys() if self.place_of(each) == mesh.place_of(each)}
        mesh.snapshots = {host: stores & unmoved for host, stores in mesh.snapshots.items()}
        for identity in self.identities & mesh.identities:
            if "rollback" not in operation.kinds:
                track_versions(self.service(identity), mesh.service(identity))
                mesh.track_images(identity, self, operation)
        return mesh

    def track_images(self, identity: str, before: "Mesh", operation: Operation) -> None:
        """The operator overwrites the image's path with each release, so only machines have earlier images."""
        old, new = before.service(identity), self.service(identity)
        reset = {self.machines[name] for name in operation.subjects("reinstall") + operation.subjects("revert")}
        if new.version != old.version:
            new.previous_hosts = set(before.hosts(old.machines))
        new.previous_hosts &= set(self.hosts(new.machines)) - reset
        if "image" in new.keys and not new.previous_hosts:
            new.previous = None

    def validate(self) -> None:
        require(self.used_machines <= self.machines.keys(), "a service is on an undeclared machine")
        require(len(self.machines) <= MAX_MACHINES, "too many machines")
        require(1 <= len(self.services) <= MAX_SERVICES, "no service, or too many")
        for service in self.services:
            service.validate()

    def apply(self, action: Action) -> None:
        match action.kind, action.arguments:
            case (("add-machine" | "readdress"), (name,)) | ("readdress", (name, "clone")):
                require((name in self.machines) == (action.kind == "readdress"), "wrong machine")
                self.last_host += 1
                self.machines[name] = self.last_host
            case "remove-machine", (name,):
                del self.machines[name]
            case "rename-machine", (old, new):
                self.rename_machine(old, new)
            case "database", (server, name):
                self.server, self.database = server, name
            case "database", (server, name, "preinstalled"):
                self.server, self.database, self.is_preinstalled = server, name, True
            case "place-database", (name,):
                self.database = name
            case "firewall", (state,):
                self.firewall = state == "on"
            case "add-service", (name, domain, *machines):
                self.services.append(Service([name], machines, [domain]))
            case "remove-service", (name,):
                self.services.remove(self.service(name))
            case "move-domain", (name, domain):
                self.domains[domain].domains.remove(domain)
                self.service(name).domains.append(domain)
            case "backup", _:
                self.backed_up = deepcopy(self.services)
            case "restore", ():
                require(any(saved.identity in self.identities for saved in self.backed_up), "no backup")
            case "restore-files", (name,):
                service = self.service(name)
                saved = self.saved(service)
                require(saved.persist and saved.directories <= service.directories, "the backup has other paths")
                require(len(saved.machines) == len(service.machines) == 1, "several machines")
            case "refused-rollback", (name,):
                require(not self.service(name).previous, "the previous version is available")
            case (("reboot" | "maintain"), (name,)):
                require(name in self.machines, "no such machine")
            case "reinstall", (name,):
                self.snapshots.pop(self.machines[name], None)
            case "snapshot", (name,):
                self.snapshots[self.machines[name]] = set(self.stores)
            case "revert", (name,):
                unmoved = self.snapshots.pop(self.machines[name])
                require(unmoved.issuperset(self.stores_on(name)), "data has arrived since the snapshot")
                require(all(len(each.machines) == 1 for each in self.services_with_files(name)), "uncounted uploads")
            case "using", (("move" | "all"),):
                pass
            case _, (name, *arguments):
                apply_to_service(self.service(name), action.kind, arguments)
            case _:
                raise InvalidOperation(f"wrong arguments: {action}")

    def saved(self, service: Service) -> Service:
        return {saved.identity: saved for saved in self.backed_up}[service.identity]

    def rename_machine(self, old: str, new: str) -> None:
        self.machines[new] = self.machines.pop(old)
        if self.database == old:
            self.database = new
        for service in self.services:
            for names in (service.machines, service.declared_balancers):
                names[:] = [new if name == old else name for name in names]


def apply_to_service(service: Service, kind: str, arguments: list[str]) -> None:
    match kind, arguments:
        case "rename-service", [name]:
            service.names.append(name)
        case "place", machines:
            service.machines = machines
        case "balancers", machines:
            service.declared_balancers = machines
        case "toggle", keys:
            service.keys ^= set(keys)
        case "release", []:
            service.version += 1
        case "bad-release", [defect]:
            require(defect == "crash" or defect in service.keys, "no step would find the defect")
            require(defect != "build" or "image" not in service.keys, "an image has no build")
            service.version += 1
        case "rollback", []:
            require(service.previous, "the previous version is unknown")
            service.rolled_back, service.previous = service.previous, None
        case "add-domain", [domain]:
            service.domains.append(domain)
        case "remove-domain", [domain]:
            service.domains.remove(domain)
        case "rename-domain", [old, new]:
            service.domains[service.domains.index(old)] = new
        case "add-persist", [path]:
            service.persist.add(path)
        case "remove-persist", [path]:
            service.persist.remove(path)
        case "rename-persist", [old, new]:
            service.persist.remove(old)
            service.persist.add(new)
        case "widen-persist", []:
            inside = {path for path in service.persist if path.startswith("storage/")}
            require(inside, "no path to widen")
            service.persist = service.persist - inside | {"storage"}
        case "lose-volume", [path] | [path, "forever"]:
            require(path in service.persist & service.directories and len(service.machines) == 1, "no counted uploads")
        case "damage", [damage]:
            require(damage not in ("file", "package") or "image" not in service.keys, "an image has neither")
        case (("rotate" | "restart"), _):
            pass
        case _:
            raise InvalidOperation(f"wrong arguments of {kind}")


def track_versions(old: Service, new: Service) -> None:
    """Keeps the target of a rollback certain, without copying grid's rules for the keys that form a version."""
    is_edited = (old.names, old.keys, old.domains[:1]) != (new.names, new.keys, new.domains[:1])
    if is_edited and old.rolled_back:
        new.version += 1
    if new.version != old.version:
        new.rolled_back = None
        has_same_form = old.names == new.names and "image" not in old.keys ^ new.keys
        new.previous = old.label if has_same_form else None
    elif is_edited:
        new.previous = None
