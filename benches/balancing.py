#!/usr/bin/env python3
"""Compares the p99 latency of the route that grid generates with plain `leastconn`.

The route comes from a push to a bare machine, which needs root and `tests/setup`. One seed takes six minutes.

Each trial has three sites on loopback addresses. A site has HAProxy, a daemon with default settings, and one backend per
setup, which serves a fixed number of requests at once and queues the rest. All setups of a trial get the same requests at
the same time, and all trials run concurrently.
The scenarios with faults have two sites, and compare the shares of successful and of queued requests instead.
The scenario "cpu" follows the others, and measures the balancer's CPU time for a request.
Exits with 1 if a target is missed, a request fails without a fault, or the machine is too busy.
"""

import argparse
import asyncio
import base64
import contextlib
import math
import os
import random
import re
import subprocess
import sys
import tempfile
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import cache, partial
from pathlib import Path
from typing import cast

from machines import Machines

SITES = ("atlas", "borealis", "caelum")
# "capacities" is `leastconn` with weights set by hand to the numbers of slots.
SETUPS = ("leastconn", "grid", "capacities")
BACKEND_PORT, FRONTEND_PORT, METRICS_PORT, AGENT_PORT, SWIM_PORT = 18000, 18080, 19092, 19093, 17946
# Service times are log-normal with a mean of 1 s.
SIGMA = 0.45
REQUEST_TIMEOUT = 120
# Late timers lengthen the service times, and so raise the utilization.
MAX_LAG = 0.05
# The share of the requests that a recovered backend must get in the last fifth of the measurement.
MIN_RECOVERED_SHARE = 0.35
# Keeps a looping client whose requests fail at once from taking a whole core.
LOOP_PAUSE = 0.02
CPU_SERVERS, CPU_REQUESTS = 16, 5000
# The open requests of each server, on both sides of the ten that make a route busy, and whether one server fails.
CPU_LOADS = ((2, False), (12, False), (12, True))


@dataclass(frozen=True)
class Scenario:
    name: str
    slots: tuple[int, ...]
    # The highest ratio of the p99 latencies or, with a fault, the lowest share of successful requests.
    target: float
    # The share of requests that reach the last backend without a balancer.
    direct: float = 0
    # The requests that outside clients keep open on the last backend. Their latency is not measured.
    outside_clients: int = 0
    # Kills one daemon when the warm-up ends. The seed selects the site.
    kills_daemon: bool = False
    # The slots that the last backend loses when the warm-up ends. The weights of "capacities" stay as they were.
    lost_slots: int = 0
    # The load, as a share of the capacity that remains.
    utilization: float = 0.8
    setups: tuple[str, ...] = SETUPS[:2]
    # The setup to which the target refers.
    baseline: str = "leastconn"
    # The share of the measurement, from its start, for which the last backend answers 500 at once.
    outage: float = 0
    # The clients that send each request as soon as their last one has ended.
    looping_clients: int = 0
    # The requests a second that fail on every backend. They are not measured.
    bad_rate: float = 0
    # The highest share of the good requests that wait for a slot.
    max_queued: float = 1

    @property
    def has_fault(self) -> bool:
        return bool(self.outage or self.bad_rate)


SCENARIOS = (
    Scenario("unequal", (4, 8, 16), 0.7, setups=SETUPS),
    Scenario("direct", (4, 8, 16), 1.0, direct=1 / 3, setups=SETUPS),
    Scenario("equal", (8, 8, 8), 1.1),
    Scenario("unequal-killed", (4, 8, 16), 1.1, kills_daemon=True),
    Scenario("equal-killed", (8, 8, 8), 1.1, kills_daemon=True),
    Scenario("capacity-loss", (4, 8, 16), 0.9, lost_slots=8, utilization=0.9, setups=SETUPS, baseline="capacities"),
    Scenario("light", (8, 8, 8), 0.5, outside_clients=64, utilization=0.125),
    Scenario("failing", (8, 8), 0.75, outage=1, utilization=0.25),
    Scenario("failing-loops", (8, 8), 0.75, outage=1, looping_clients=4, utilization=0),
    Scenario("recovery", (8, 8), 0.75, outage=0.3, utilization=0.25),
    Scenario("bad-client", (8, 8), 1, bad_rate=10, utilization=0.25),
    Scenario("one-slot", (1, 1), 1, bad_rate=2, looping_clients=2, utilization=0, max_queued=0.15),
)


class Backend:
    """Serves `GET /SECONDS` in a free slot, and its queue depth at `/metrics`. A negative time fails."""

    def __init__(self, slots: int) -> None:
        self.free = slots
        self.is_broken = False
        self.accepted = 0
        # For each good request, whether it had to wait for a slot.
        self.waits: list[bool] = []
        self.queue: deque[tuple[asyncio.Transport, float]] = deque()

    def handle(self, transport: asyncio.Transport, path: bytes) -> None:
        if path == b"/metrics":
            respond(transport, f"vllm:num_requests_waiting {len(self.queue)}\n")
        elif self.is_broken or path.startswith(b"/-"):
            respond(transport, "", "500 Internal Server Error")
        else:
            self.accepted += 1
            self.waits.append(self.free <= 0)
            self.queue.append((transport, float(path[1:])))
            self.start_next()

    def lose_slots(self, count: int) -> None:
        """The requests in progress still finish."""
        self.free -= count

    def start_next(self) -> None:
        if self.free > 0 and self.queue:
            self.free -= 1
            transport, seconds = self.queue.popleft()
            asyncio.get_running_loop().call_later(seconds, self.finish, transport)

    def finish(self, transport: asyncio.Transport) -> None:
        respond(transport, "")
        self.free += 1
        self.start_next()


def respond(transport: asyncio.Transport, body: str, status: str = "200 OK") -> None:
    transport.write(f"HTTP/1.1 {status}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


class HeadReader(asyncio.Protocol):
    """Passes on the second word of each HTTP message without a body: a request's path or a response's status."""

    def __init__(self, handle: Callable[[asyncio.Transport, bytes], None]) -> None:
        self.handle = handle
        self.head = b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self.head += data
        if b"\r\n\r\n" in self.head:
            head, self.head = self.head, b""
            self.handle(self.transport, head.split()[1])


class Client:
    """Sends concurrent requests to one address, and reuses connections to keep the benchmark's own load low."""

    def __init__(self, host: str, port: int) -> None:
        self.address = (host, port)
        self.idle: list[asyncio.Transport] = []
        self.pending: dict[asyncio.Transport, asyncio.Future[bytes]] = {}

    def receive(self, transport: asyncio.Transport, status: bytes) -> None:
        self.pending[transport].set_result(status)

    async def request(self, seconds: float) -> bool:
        loop = asyncio.get_running_loop()
        try:
            if self.idle:
                transport = self.idle.pop()
            else:
                transport, _ = await loop.create_connection(partial(HeadReader, self.receive), *self.address)
            self.pending[transport] = status = loop.create_future()
            transport.write(f"GET /{seconds:.4f} HTTP/1.1\r\nHost: llm\r\n\r\n".encode())
            code: bytes = await asyncio.wait_for(status, REQUEST_TIMEOUT)
        except (OSError, TimeoutError):
            return False
        self.idle.append(transport)
        return code == b"200"


@cache
def generated_route(program: Path) -> tuple[list[str], str]:
    """The lines of the backend, and the balancer's Lua actions."""
    with Machines.temporary() as machines:
        machines.start("atlas", "haproxy socat openssl")
        machines.run(program, "init", "mesh")
        machines.write("mesh/mesh.toml", f"""
            mesh.name = 'bench'
            nodes.atlas.address = '{machines.addresses["atlas"]}'
            signals = {{ check = ['true'], routing.agent = '127.0.0.1:{AGENT_PORT}' }}
            [services.llm]
            node = 'atlas'
            packages = ['socat']
            run.web = ['sh', '-c', 'exec socat TCP-LISTEN:$PORT,fork "EXEC:echo HTTP/1.0 200"']
            metrics = '/metrics'
            web = {{ domains = ['llm.example'], https = false }}
        """)  # fmt: skip
        machines.run(program, "--mesh", "mesh", "push", "--all")
        config, actions = (machines.shell("atlas", f"cat /var/lib/grid-balancer/{name}") for name in ("haproxy.cfg", "hold.lua"))
    return config.split("\nbackend bench.llm\n")[1].splitlines(), actions


def generated_backend(program: Path, hosts: dict[str, str], port: int, agent_host: str) -> Iterator[str]:
    """Repeats the server for each site."""
    for line in generated_route(program)[0]:
        if line.startswith("server "):
            for site, host in hosts.items():
                yield re.sub(r"127\.0\.0\.1:\d+", f"{host}:{port}", line.replace("atlas", site))
        else:
            yield line.replace("127.0.0.1", agent_host)


@dataclass
class Trial:
    scenario: Scenario
    seed: int
    hosts: dict[str, str]
    options: argparse.Namespace
    latencies: dict[str, list[float]] = field(default_factory=lambda: {setup: [] for setup in SETUPS})
    failures: int = 0
    # With a fault: the start and the success of each measured request.
    outcomes: dict[str, list[tuple[float, bool]]] = field(default_factory=lambda: {setup: [] for setup in SETUPS})
    # How late each request was sent.
    lags: list[float] = field(default_factory=list)
    daemons: list[subprocess.Popen[bytes]] = field(default_factory=list)
    backends: dict[str, list[Backend]] = field(default_factory=dict)

    def haproxy_config(self, host: str, directory: Path) -> str:
        lines = ["global", " nbthread 1", " maxconn 2000", f" lua-load {directory}/actions.lua"]
        lines += ["defaults", " mode http", " default-server inter 30s"]
        lines += [f" timeout {kind} 1d" for kind in ("connect", "client", "server")]
        for index, setup in enumerate(self.scenario.setups):
            lines += [f"frontend {setup}.in", f" bind {host}:{FRONTEND_PORT + index}", f" default_backend {setup}", f"backend {setup}"]
            port = BACKEND_PORT + index
            if setup == "grid":
                lines += generated_backend(self.options.grid, self.hosts, port, host)
                lines += [f" balance {self.options.balance}"] if self.options.balance else []
                continue
            lines.append(" balance leastconn")
            for site, slots in zip(self.hosts, self.scenario.slots, strict=True):
                weight = slots if setup == "capacities" else 1
                lines.append(f" server {site} {self.hosts[site]}:{port} check weight {weight}")
        return "\n".join(lines) + "\n"

    def site_files(self, site: str, directory: Path, key: str) -> dict[str, str]:
        host = self.hosts[site]
        peers = "".join(f"[[peers]]\nname = '{name}'\nhost = '{address}'\n" for name, address in self.hosts.items())
        return {
            "haproxy.cfg": self.haproxy_config(host, directory),
            "actions.lua": generated_route(self.options.grid)[1],
            "site.toml": f"format = 1\nnetwork = 'bench'\nsite = '{site}'\nstate = '{directory}/state'\n"
            f"metrics = '{host}:{METRICS_PORT}'\n[settings]\nlisten = '{host}'\nspecial_addresses = true\n"
            f"[[scrape]]\nprovider = 'llm'\nurl = 'http://{host}:{BACKEND_PORT + SETUPS.index('grid')}/metrics'\n",
            "peers.toml": f"format = 1\n{peers}",
            "providers.toml": f"format = 1\nrouting.agent = '{host}:{AGENT_PORT}'\n"
            f"[[backend]]\nprovider = 'llm'\nsites = {list(self.hosts)}\n",
            "swim.toml": f"[settings]\nport = {SWIM_PORT}\n",
            "swim.key": key,
        }

    async def start(self, stack: contextlib.ExitStack) -> None:
        key = base64.b64encode(os.urandom(32)).decode()
        for site, slots in zip(self.hosts, self.scenario.slots, strict=True):
            self.backends[site] = [Backend(slots) for _ in self.scenario.setups]
            for index, backend in enumerate(self.backends[site]):
                factory = partial(HeadReader, backend.handle)
                server = await asyncio.get_running_loop().create_server(factory, self.hosts[site], BACKEND_PORT + index)
                stack.callback(server.close)
        for site in self.hosts:
            directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            for name, text in self.site_files(site, directory, key).items():
                (directory / name).write_text(text)
            self.daemons.append(spawn(stack, self.options.grid, "--quiet", "site", "run", "--config", directory / "site.toml"))
            spawn(stack, "haproxy", "-db", "-q", "-f", directory / "haproxy.cfg")

    async def run(self) -> None:
        if any(daemon.poll() is not None for daemon in self.daemons):
            sys.exit("a site daemon failed to start")
        loop, rng = asyncio.get_running_loop(), random.Random(self.seed)
        client = cache(Client)
        due = loop.time()
        measured = due + self.options.warm_up
        if self.scenario.has_fault:
            await asyncio.gather(*(self.run_with_fault(index, measured) for index in range(len(self.scenario.setups))))
            return
        if self.scenario.kills_daemon:
            loop.call_at(measured, self.daemons[(self.seed - 1) % len(SITES)].kill)
        for backend in self.backends[SITES[-1]]:
            loop.call_at(measured, backend.lose_slots, self.scenario.lost_slots)
        rate = self.scenario.utilization * (sum(self.scenario.slots) - self.scenario.lost_slots)
        async with asyncio.TaskGroup() as requests:
            for index in range(len(self.scenario.setups)):
                outside = client(self.hosts[SITES[-1]], BACKEND_PORT + index)
                for number in range(self.scenario.outside_clients):
                    requests.create_task(self.fill(outside, random.Random(number), measured + self.options.seconds))
            while (due := due + rng.expovariate(rate)) < measured + self.options.seconds:
                is_direct = rng.random() < self.scenario.direct
                site, port = (SITES[-1], BACKEND_PORT) if is_direct else (rng.choice(SITES), FRONTEND_PORT)
                seconds = service_time(rng)
                await asyncio.sleep(due - loop.time())
                self.lags.append(loop.time() - due)
                for index, setup in enumerate(self.scenario.setups):
                    latencies = self.latencies[setup] if due >= measured else []
                    requests.create_task(self.send(client(self.hosts[site], port + index), seconds, due, latencies))

    async def run_with_fault(self, index: int, measured: float) -> None:
        """All requests go through the first site's balancer."""
        loop, scenario, seconds = asyncio.get_running_loop(), self.scenario, self.options.seconds
        client = Client(self.hosts[SITES[0]], FRONTEND_PORT + index)
        backends = [of_site[index] for of_site in self.backends.values()]
        if scenario.outage:
            loop.call_at(measured, setattr, backends[-1], "is_broken", True)
            loop.call_at(measured + scenario.outage * seconds, setattr, backends[-1], "is_broken", False)
        for backend in backends:
            loop.call_at(measured, backend.waits.clear)
            loop.call_at(measured + 0.8 * seconds, setattr, backend, "accepted", 0)

        async def send(duration: float) -> None:
            start = loop.time()
            has_succeeded = await client.request(duration)
            if start >= measured and duration >= 0:
                self.outcomes[scenario.setups[index]].append((start, has_succeeded))

        async def send_in_loop(rng: random.Random) -> None:
            while loop.time() < measured + seconds:
                await send(service_time(rng))
                await asyncio.sleep(LOOP_PAUSE)

        async def send_at_rate(rate: float, duration: Callable[[random.Random], float]) -> None:
            rng = random.Random(self.seed)
            while rate and loop.time() < measured + seconds:
                requests.create_task(send(duration(rng)))
                await asyncio.sleep(rng.expovariate(rate))

        async with asyncio.TaskGroup() as requests:
            requests.create_task(send_at_rate(scenario.utilization * sum(scenario.slots), service_time))
            requests.create_task(send_at_rate(scenario.bad_rate, lambda _: -1))
            for number in range(scenario.looping_clients):
                requests.create_task(send_in_loop(random.Random(f"{self.seed}/{number}")))

    def success_share(self, setup: str, count: int | None = None) -> float:
        outcomes = sorted(self.outcomes[setup])[:count]
        return sum(has_succeeded for _, has_succeeded in outcomes) / len(outcomes)

    def queued_share(self, setup: str) -> float:
        waits = [wait for backends in self.backends.values() for wait in backends[SETUPS.index(setup)].waits]
        return sum(waits) / len(waits)

    async def fill(self, client: Client, rng: random.Random, end: float) -> None:
        while (now := asyncio.get_running_loop().time()) < end:
            await self.send(client, service_time(rng), now, [])

    async def send(self, client: Client, seconds: float, due: float, latencies: list[float]) -> None:
        if not await client.request(seconds):
            self.failures += 1
        latencies.append(asyncio.get_running_loop().time() - due)


def service_time(rng: random.Random) -> float:
    return rng.lognormvariate(-(SIGMA**2) / 2, SIGMA)


def p99(values: list[float]) -> float:
    return sorted(values)[math.ceil(0.99 * len(values)) - 1]


def spawn(stack: contextlib.ExitStack, *command: str | Path) -> subprocess.Popen[bytes]:
    process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL))
    stack.callback(process.kill)
    return process


async def run(trials: list[Trial]) -> None:
    with contextlib.ExitStack() as stack:
        for trial in trials:
            await trial.start(stack)
        # Lets the sites find each other.
        await asyncio.sleep(10)
        await asyncio.gather(*(trial.run() for trial in trials))


def cpu_seconds(process: subprocess.Popen[bytes]) -> float:
    return int(Path(f"/proc/{process.pid}/schedstat").read_text().split()[0]) / 1e9


async def measure_cpu(program: Path, setup: str, load: int, has_fault: bool) -> tuple[float, float]:
    """The balancer's CPU seconds for a short request while each server has `load` open ones, and the share of successes."""
    loop, host = asyncio.get_running_loop(), f"127.{251 + os.getpid() % 4}.255.{1 + os.getpid() // 4 % 250}"
    hosts = {f"site{number}": host for number in range(CPU_SERVERS)}
    lines = list(generated_backend(program, hosts, BACKEND_PORT, host))
    if setup == "leastconn":
        lines = ["balance leastconn", *(f"server {site} {host}:{BACKEND_PORT}" for site in hosts)]
    with contextlib.ExitStack() as stack:
        directory, backend = Path(stack.enter_context(tempfile.TemporaryDirectory())), Backend(CPU_SERVERS * load + 1)
        stack.callback((await loop.create_server(partial(HeadReader, backend.handle), host, BACKEND_PORT, backlog=1000)).close)
        (directory / "actions.lua").write_text(generated_route(program)[1])
        failing = Backend(CPU_SERVERS * load)
        stack.callback((await loop.create_server(partial(HeadReader, failing.handle), host, BACKEND_PORT + 1)).close)
        if has_fault:
            lines = [line.replace(f"site0 {host}:{BACKEND_PORT}", f"site0 {host}:{BACKEND_PORT + 1}") for line in lines]
        config = ["global", "nbthread 1", "maxconn 2000", f"lua-load {directory}/actions.lua", "defaults", "mode http"]
        config += ["default-server inter 30s", *(f"timeout {kind} 1d" for kind in ("connect", "client", "server"))]
        config += ["frontend in", f"bind {host}:{FRONTEND_PORT}", "default_backend servers", "backend servers", *lines]
        (directory / "haproxy.cfg").write_text("\n".join(config) + "\n")
        balancer = spawn(stack, "haproxy", "-db", "-q", "-f", directory / "haproxy.cfg")
        await asyncio.sleep(2)
        client = Client(host, FRONTEND_PORT)
        for _ in range(CPU_SERVERS * load):
            stack.callback(asyncio.create_task(client.request(REQUEST_TIMEOUT)).cancel)
        await asyncio.sleep(2)
        failing.is_broken = True
        started = cpu_seconds(balancer)
        successes = [await client.request(0) for _ in range(CPU_REQUESTS)]
        return (cpu_seconds(balancer) - started) / CPU_REQUESTS, sum(successes) / CPU_REQUESTS


def report_cpu(program: Path) -> None:
    print(f"\n| Open requests on each of {CPU_SERVERS} servers | One fails | leastconn | grid |\n|---|---|---|---|")
    for load, has_fault in CPU_LOADS:
        results = [min(asyncio.run(measure_cpu(program, setup, load, has_fault)) for _ in range(3)) for setup in SETUPS[:2]]
        cells = [f"{seconds * 1e6:.0f} µs, {share:.0%} succeed" for seconds, share in results]
        print("| " + " | ".join([str(load), "yes" if has_fault else "no", *cells]) + " |")


def report(trials: list[Trial]) -> bool:
    columns = ["Scenario", "Seed", *SETUPS, "grid / leastconn", "grid / capacities", "Target", "Failed requests"]
    print("| " + " | ".join(columns) + " |\n" + "|---" * len(columns) + "|")
    has_passed = True
    for trial in trials:
        scenario = trial.scenario
        times = {setup: p99(trial.latencies[setup]) for setup in scenario.setups}
        ratios = {setup: times["grid"] / time for setup, time in times.items()}
        cells = [scenario.name, str(trial.seed)]
        cells += [f"{times[setup]:.2f} s" if setup in times else "-" for setup in SETUPS]
        cells += [f"{ratios[setup]:.2f}" if setup in ratios else "-" for setup in ("leastconn", "capacities")]
        cells += [f"{scenario.target} of {scenario.baseline}", str(trial.failures)]
        print("| " + " | ".join(cells) + " |")
        has_passed &= ratios[scenario.baseline] <= scenario.target and not trial.failures
    lag = max(p99(trial.lags) for trial in trials)
    print(f"\np99 lag of the load generator: {lag * 1000:.0f} ms" + (" (too busy; results are invalid)" * (lag > MAX_LAG)))
    return has_passed and lag <= MAX_LAG


def report_faults(trials: list[Trial]) -> bool:
    columns = ["Scenario", "Seed", "leastconn", "grid", "grid, first 100", "Target", "Final share of the last backend"]
    columns += ["Queued, leastconn", "Queued, grid"]
    print("\n| " + " | ".join(columns) + " |\n" + "|---" * len(columns) + "|")
    has_passed = True
    for trial in trials:
        scenario = trial.scenario
        successes = [trial.success_share("grid"), trial.success_share("grid", 100)]
        accepted = [backends[SETUPS.index("grid")].accepted for backends in trial.backends.values()]
        final_share = accepted[-1] / max(sum(accepted), 1)
        shares = [trial.success_share("leastconn"), *successes, scenario.target, final_share]
        shares += [trial.queued_share("leastconn"), trial.queued_share("grid")]
        print("| " + " | ".join([scenario.name, str(trial.seed), *(f"{share:.1%}" for share in shares)]) + " |")
        has_passed &= min(successes) >= scenario.target and trial.queued_share("grid") <= scenario.max_queued
        if 0 < scenario.outage < 1:
            has_passed &= final_share >= MIN_RECOVERED_SHARE
    return has_passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("grid", type=lambda path: Path(path).resolve(), help="the grid binary")
    parser.add_argument("--scenario", action="append", choices=[*(scenario.name for scenario in SCENARIOS), "cpu"])
    parser.add_argument("--seeds", type=int, nargs="+", default=[1, 2, 3])
    parser.add_argument("--warm-up", type=float, default=30, help="seconds of load before measuring")
    parser.add_argument("--seconds", type=float, default=300, help="seconds to measure")
    parser.add_argument("--balance", help="replaces the generated algorithm")
    options = parser.parse_args()
    chosen = [scenario for scenario in SCENARIOS if not options.scenario or scenario.name in options.scenario]
    trials: list[Trial] = []
    for scenario in chosen:
        for seed in options.seeds:
            # The integration tests use 127.1 to 127.250.
            network = f"127.{251 + os.getpid() % 4}.{len(trials)}"
            first = 1 + 3 * (os.getpid() // 4 % 84)
            hosts = {site: f"{network}.{first + index}" for index, site in enumerate(SITES[: len(scenario.slots)])}
            trials.append(Trial(scenario, seed, hosts, options))
    asyncio.run(run(trials))
    timed = [trial for trial in trials if not trial.scenario.has_fault]
    faulty = [trial for trial in trials if trial.scenario.has_fault]
    results = [not timed or report(timed), not faulty or report_faults(faulty)]
    if not options.scenario or "cpu" in options.scenario:
        report_cpu(options.grid)
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
