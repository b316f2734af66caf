"""Follows the guide from its first page through its third, while visitors read and write. guide.sh calls it."""

import http.client
import itertools
import os
import pathlib
import re
import shlex
import socket
import ssl
import subprocess
import sys
import threading
import time

bed, mesh, beds = (pathlib.Path(argument) for argument in sys.argv[1:4])
grid, acme, dns_delay = sys.argv[4:]
DOMAIN = "shop.example"
# A balancer needs a health check before it uses a server that the push has listed.
GRACE_SECONDS = 2
MACHINES = {"10": "box", "20": "edge", "21": "data", "22": "web1", "23": "web2", "24": "web3"}
context = ssl.create_default_context(cafile=bed / "root.pem")
dns, stop = {DOMAIN: "box"}, threading.Event()
requests, acknowledged, pauses = [], set(), []


def address(machine):
    return (bed / f"{machine}.address").read_text().strip()


def blocks(page):
    text = (beds / "../../docs/guide" / page).read_text()
    return re.findall(r"^```(\w+)\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def declare(text):
    """Writes the guide's declaration for this bed's machines, and for an application with the second page's uploads."""
    text = re.sub(r"203\.0\.113\.(\d+)", lambda match: address(MACHINES[match[1]]), text)
    # These addresses are private.
    text = text.replace("encrypt = true\n", "")
    text = text.replace('"nodejs", "npm"', '"postgresql-client"').replace('"npm", "install"', '"touch", "built"')
    text = text.replace('"node", "server.js"', '"perl", "server.pl"')
    text = text.replace("email =", f'acme = "{acme}", email =').replace('soak = "1m"', 'soak = "2s"')
    (mesh / "mesh.toml").write_text(text + 'persist = ["uploads/"]\n')


def edit(text, diff):
    for old, new in re.findall(r"^-(.*\n)((?:\+.*\n)*)", diff, re.MULTILINE):
        assert text.count(old) == 1, old
        text = text.replace(old, re.sub(r"^\+", "", new, flags=re.MULTILINE))
    return text


def request(method, path):
    connection = http.client.HTTPConnection(DOMAIN)
    with context.wrap_socket(socket.create_connection((address(dns[DOMAIN]), 443), 90), server_hostname=DOMAIN) as tls:
        connection.sock = tls
        connection.request(method, path)
        response = connection.getresponse()
        if response.status != 200:
            raise http.client.HTTPException(response.status)
        return response.read().decode()


def visit(method):
    for number in itertools.count():
        started, failure = time.monotonic(), None
        try:
            request(method, f"/{number}")
            acknowledged.update([str(number)] if method == "POST" else [])
        except (OSError, http.client.HTTPException) as error:
            failure = f"{method} {error!r}"
        requests.append((started, time.monotonic(), failure))
        if stop.wait(0.5):
            return


def failures_outside_pauses():
    failed = [entry for entry in requests if entry[2]]
    return [entry for entry in failed if not any(entry[1] >= start and entry[0] <= end for start, end in pauses)]


def run(line):
    arguments, output, starts, pause, is_shut = shlex.split(line, comments=True)[1:], "", [], "", False
    with subprocess.Popen([grid, "--mesh", mesh, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        for text in map(bytes.decode, process.stdout):
            output += f"{time.monotonic():.1f} {text}"
            if "shutting the writers" in text and not is_shut:
                starts.append(time.monotonic())
            is_shut = "shutting the writers" in text or (is_shut and "switching" not in text)
            if printed := re.search(r"the move paused .* for ([\d.]+) s", text):
                start = starts.pop(0)
                pauses.append((start, start + float(printed[1]) + GRACE_SECONDS))
                pause += f", {printed[0]}"
    if os.environ.get("BED_VERBOSE"):
        print(output)
    # The guide's own application has no uploads, so it needs no order for a second machine.
    if "exits with 4" not in line and "each machine would have only a part of the files" in output:
        return output + run("grid push --behind --accept-data app")
    assert process.returncode == (4 if "exits with 4" in line else 0), f"{line}: exit {process.returncode}\n{output}"
    assert not failures_outside_pauses(), f"{line}: {failures_outside_pauses()}\n{output}"
    print(f"   grid {' '.join(arguments)}: exit {process.returncode}{pause}", flush=True)
    return output


def change_dns(machine):
    assert f"DNS record to {machine} ({address(machine)})" in run("grid status --probe --exit-code")
    time.sleep(int(dns_delay))
    entry = f"sed -i 's/.* {DOMAIN}$/{address(machine)} {DOMAIN}/' /etc/hosts"
    subprocess.run([beds / "support/bare-machines.sh", "at", "ca", "sh", "-c", entry], check=True)
    dns[DOMAIN] = machine


declaration = next(text for language, text in blocks("getting-started.md") if language == "toml")
declare(declaration)
run("grid push --all")
request("POST", "/schema")
visitors = [threading.Thread(target=visit, args=[method], daemon=True) for method in ["GET", "GET", "POST"]]
for visitor in visitors:
    visitor.start()
for language, text in blocks("several-machines.md"):
    if language != "sh":
        declaration = text if language == "toml" else edit(declaration, text)
        declare(declaration)
        continue
    for line in text.splitlines():
        if order := re.match(r"# Point \S+ to (\w+)", line):
            change_dns(order[1])
        else:
            run(line)
stop.set()
for visitor in visitors:
    visitor.join()
assert "still serves" not in run("grid status --probe --exit-code")
assert len(pauses) == 5 and acknowledged
for path in ["/rows", "/uploads"]:
    lost = acknowledged - set(request("GET", path).split())
    assert not lost, f"{path} lacks {lost}"
failed = sum(1 for entry in requests if entry[2])
print(f"   {len(requests)} requests, {failed} failed, all in a pause; all {len(acknowledged)} rows and uploads are there")
