"""The declaration of a history, and the edits that can be drawn for it."""

import json
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

NODES = ("m0", "m1", "m2")
PROVIDERS = ("cache", "db")


@dataclass
class Declaration:
    name: str
    # The machine of each provider, and the keys of its `provides`.
    providers: dict[str, tuple[str, str]]
    consumers: dict[str, list[str]]
    # By provider and consumer.
    access: dict[tuple[str, str], str]
    held: str | None = None
    # The step that fails on each machine.
    failing: dict[str, str] = field(default_factory=dict)
    # The version of each machine's agent. Its name precedes the providers', and a file keeps it from starting.
    agents: dict[str, int] = field(default_factory=dict)

    def render(self, directory: Path) -> str:
        lines = ["[mesh]", f'name = "{self.name}"']
        for node in NODES:
            lines += [f"[nodes.{node}]", 'courier = "local"', f'root = "{node}"']
            if node == self.held:
                lines.append('hold = "maintenance"')
            scripts = {
                "agent": f"test ! -e {directory}/dead-{node} # {self.agents.get(node, 0)}",
                "admin": f"echo >>{directory}/starts-{node}",
            }
            for name, script in scripts.items():
                lines += [f"[services.{name}-{node}]", f'node = "{node}"', f'apply = ["sh", "-c", "{script}"]']
            lines += [f"[services.worker-{node}]", f'node = "{node}"', 'limits.check = "1s"']
            if node in self.failing:
                lines.append(f'{self.failing[node]} = ["false"]')
        for name, (node, provides) in self.providers.items():
            lines += [f"[services.{name}]", f'node = "{node}"', f"provides = {{ {provides} }}"]
        for name, nodes in self.consumers.items():
            lines += [f"[services.{name}]", f"nodes = {json.dumps(nodes)}"]
            for (provider, consumer), access in self.access.items():
                if consumer == name:
                    lines.append(f'consumes.{provider}.access = "{access}"')
        return "\n".join(lines) + "\n"

    def assign(self, random: Random) -> str:
        consumer = random.choice(list(self.consumers))
        self.consumers[consumer] = sorted(random.sample(NODES, random.choice([0, 1, 1, 2])))
        return f"assign {consumer} to {self.consumers[consumer]}"

    def change_access(self, random: Random) -> str:
        account = random.choice(list(self.access))
        self.access[account] = "read" if self.access[account] == "write" else "write"
        return f"give {'/'.join(account)} {self.access[account]} access"

    def toggle_hold(self, random: Random) -> str:
        self.held = None if self.held else random.choice(NODES)
        return f"hold {self.held or 'no machine'}"

    def break_step(self, random: Random) -> str:
        # A failure beside a provider leaves its new grant list loaded.
        node = random.choice([*NODES, *[node for node, _ in self.providers.values()] * 2])
        self.failing[node] = random.choice(["test", "apply", "apply", "check"])
        return f"break {self.failing[node]} on {node}"
