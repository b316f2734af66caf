"""Writes a mesh as the operator's checkout: mesh.toml, the applications and their images."""

import json
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from hosts import address
from model import DIRECTORIES, Mesh, Service

SERVERS = {"postgresql": ("postgresql", "postgresql"), "mariadb": ("mysql", "mariadb-server")}
Settings = dict[str, object]


def command(name: str) -> list[str]:
    return ["/usr/bin/perl", "application.pl", name]


def table(name: str, settings: Settings) -> str:
    return f"[{name}]\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in settings.items())


COMMON_KEYS: dict[str, Settings] = {
    "check": {"check.http": "/health", "limits.check": "20s"},
    "migrate": {"migrate": command("migrate")},
    "overlap": {"web.overlap": True},
    "rollout": {"rollout.waves": [1, "100%"]},
    "schedule": {"run.job.command": command("job"), "run.job.schedule": "hourly"},
    "secret": {"env.SECRET": "{{ secrets.key }}"},
    "setup": {"setup": ["mkdir", "-p", "/srv/setup"]},
    "soak": {"rollout.waves": [1], "rollout.soak": "2s"},
    "stop-first": {"move": "stop-first"},
    "stream": {"web.drain_timeout": "5s"},
    "worker": {"run.worker": command("work")},
}
FILE_KEYS: dict[str, Settings] = {
    "assets": {"assets": ["static/"]},
    "build": {"build": command("build")},
    "dependencies": {
        "dependencies.inputs": ["library"],
        "dependencies.output": "vendor",
        "dependencies.build": ["install", "-D", "library", "vendor/library"],
    },
    "user": {"user": "app"},
}
IMAGE_KEYS: dict[str, Settings] = {"assets": {"assets": ["/static/"]}, "private": {"image.port": 8080}}


@dataclass
class Project:
    directory: Path
    bed: Path
    acme: str
    unsupported: set[str]

    def write(self, mesh: Mesh, defects: dict[str, str] | None = None) -> None:
        kind, package = SERVERS[mesh.server]
        defaults: Settings = {"user": "root"}
        if "firewall" not in self.unsupported:
            defaults["firewall"] = mesh.firewall
        tables = [table("mesh", {"name": "bed"}), table("defaults", defaults), table("secrets.key", {"generate": 24})]
        tables += [table(f"nodes.{name}", {"address": address(host)}) for name, host in mesh.machines.items()]
        server: Settings = {"node": mesh.database, "packages": [package], "provides.kind": kind}
        if "public" not in self.unsupported:
            server["provides.public"] = False
        tables.append(table("services.db", server))
        for service in mesh.services:
            self.write_application(service, (defects or {}).get(service.name, "none"))
            if "image" in service.keys:
                self.write_image(service, mesh.server)
            tables.append(self.declare(service))
        (self.directory / "mesh.toml").write_text("\n".join(tables))

    def declare(self, service: Service) -> str:
        is_image = "image" in service.keys
        settings: Settings = {
            "nodes": service.machines,
            "consumes.db.access": "write",
            "env.FEATURES": service.features,
            "env.MACHINE": "{{ node.name }}",
            "run.web": command("serve"),
            "web.domains": [f"{domain}.example" for domain in service.domains],
            "web.email": "ops@shop.example",
            "web.acme": self.acme,
        }
        if service.declared_balancers:
            settings["web.on"] = service.declared_balancers
        if service.persist:
            settings["persist"] = [f"/{path}/" if is_image else f"{path}/" for path in sorted(service.persist)]
        if "renamed_from" in self.unsupported:
            settings["consumes.db.database"] = service.identity
        elif len(service.names) > 1:
            settings["renamed_from"] = service.names[:-1]
        available = COMMON_KEYS | (IMAGE_KEYS if is_image else FILE_KEYS)
        for key in sorted(service.keys):
            settings |= available.get(key, {})
        name = f"services.{service.name}"
        if is_image:
            if "image.port" not in settings:
                settings["image.network"] = "host"
            return table(name, settings | {"image.path": f"{service.identity}-image"})
        files = table(f"[{name}.files]", {"path": ".", "source": f"{service.identity}/"})
        return table(name, settings | {"packages": ["hello"]}) + files

    def write_application(self, service: Service, defect: str) -> None:
        source = self.directory / service.identity
        shutil.rmtree(source, ignore_errors=True)
        (source / "static").mkdir(parents=True)
        shutil.copy(Path(__file__).with_name("application.pl"), source)
        (source / "release").write_text(f"{service.identity} {service.version} {defect}")
        (source / "library").write_text(str(service.version // 2))
        (source / "static" / f"{service.version}.css").touch()

    def write_image(self, service: Service, server: str) -> None:
        source = self.directory / service.identity
        (source / "image").touch()
        for path in DIRECTORIES:
            (source / path).mkdir(parents=True)
        layout = ["bash", "-ec", 'oci_layout "$@"', "bash", f"{source}-image", '{"WorkingDir": "/"}']
        subprocess.run([*layout, self.bed / f"base-{server}", source], check=True, timeout=300)
