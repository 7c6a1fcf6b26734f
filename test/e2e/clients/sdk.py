"""The usual calls of Docker's SDK for Python. The argument is the socket of a manager."""

import sys
import time

import docker
from docker.types import ConfigReference, EndpointSpec, SecretReference, ServiceMode, UpdateConfig

client = docker.DockerClient(base_url=sys.argv[1], version="auto")
began = int(time.time())


def until(what, look):
    deadline = time.monotonic() + 90
    while not look():
        assert time.monotonic() < deadline, f"waited too long until {what}"
        time.sleep(0.1)


def status_of(call):
    try:
        call()
    except docker.errors.APIError as error:
        return error.status_code


def running():
    return [task for task in service.tasks({"desired-state": "running"}) if task["Status"]["State"] == "running"]


def logs():
    return b"".join(service.logs(stdout=True))


assert client.ping() and client.info()["Swarm"]["Nodes"] == 3
assert len(client.nodes.list(filters={"role": "worker"})) == 2
node = client.nodes.get("h3")
node.update({**node.attrs["Spec"], "Labels": {"by": "python"}})
assert client.nodes.get("h3").attrs["Spec"]["Labels"] == {"by": "python"}

tokens = client.swarm.attrs["JoinTokens"]
client.swarm.update(name="default", rotate_worker_token=True, dispatcher_heartbeat_period=4 * 10**9)
assert [role for role, token in client.swarm.attrs["JoinTokens"].items() if token != tokens[role]] == ["Worker"]

network = client.networks.create("py", driver="overlay")
secret = client.secrets.create(name="py", data=b"hidden")
config = client.configs.create(name="py", data=b"shown")
assert "Data" not in client.secrets.get("py").attrs["Spec"]
service = client.services.create(
    "busybox",
    ["sh", "-c", "echo $ROUND $(cat /run/secrets/py) $(cat /py); exec sleep 600"],
    name="py",
    env=["ROUND=1"],
    mode=ServiceMode("replicated", replicas=1),
    networks=["py"],
    secrets=[SecretReference(secret.id, "py")],
    configs=[ConfigReference(config.id, "py")],
    endpoint_spec=EndpointSpec(ports={8081: 80}),
    update_config=UpdateConfig(parallelism=0),
    stop_grace_period=0,
)
until("the task prints its files", lambda: running() and b"1 hidden shown" in logs())
[first] = running()

service.reload()
service.scale(2)
until("two tasks run", lambda: len(running()) == 2)
assert status_of(lambda: service.scale(3)) == 500, "the version is stale"
service.reload()
service.update(env=["ROUND=2"])
until("both tasks are replaced", lambda: logs().count(b"2 hidden shown") == 2)
assert first["ID"] not in [task["ID"] for task in running()]

assert status_of(secret.remove) == 400, "the secret is in use"
assert status_of(lambda: client.services.create("busybox", name="py")) == 409
for each in (service, secret, config, network):
    each.remove()
assert status_of(service.reload) == 404

events = client.events(since=began, until=int(time.time()) + 1, filters={"scope": "swarm"}, decode=True)
removed = {event["Type"] for event in events if event["Action"] == "remove"}
assert removed == {"service", "secret", "config", "network"}, removed
print("done")
