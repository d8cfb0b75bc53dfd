"""What the chart renders for particular values, and which values it refuses."""

import json
import shutil

import pytest
import yaml

from konik.cluster.config.address import Address
from konik.cluster.partitions.layout import peer_address
from konik.statemachine.topology.routing import PARTITIONS_MAX
from tests.kubernetes.chart import BACKUP, CERT_MANAGER, CHART, VOLUME, pod, pods, render, template
from tests.releases.history import release

pytestmark = pytest.mark.slow

NIGHTLY = {"schedule": "@daily", "continuous": True, "verifySchedule": "@daily", "place": "s3://backups/konik"}
FILES = {"http_files": "s3://example/konik"}
PUBLIC_KEYS = ["age1" + 58 * letter for letter in "qp"]


@pytest.mark.parametrize(
    ("values", "advice"),
    [
        ({"backup": {"schedule": "@daily"}}, "Set backup.volume"),
        ({"restore": {"name": BACKUP}}, "Set backup.volume"),
        ({"settings": FILES, "backup": NIGHTLY | {"keepFor": "3w"}}, "Raise collector.keepUnusedDays"),
        ({"settings": FILES, "backup": NIGHTLY | {"keep": 30}}, "Raise collector.keepUnusedDays"),
        ({"settings": FILES | {"listeners": {"web": {"files": "s3://other"}}}}, "one object store"),
        (
            {"settings": FILES, "tls": {"source": "secrets", "secrets": {"nodes": "a", "clients": "b"}}},
            "The collector needs the certificate",
        ),
        ({"backup": {"continuous": True}}, "Set backup.volume"),
        ({"backup": {"verifySchedule": "@daily"}}, "Set backup.volume"),
        ({"backup": NIGHTLY | {"encryptTo": PUBLIC_KEYS}}, "Set backup.keySecret"),
        ({"backup": {"encryptTo": ["AGE-SECRET-KEY-1"]}}, "encryptTo"),
        ({"backup": NIGHTLY, "restore": {"name": "10m"}}, "does not match"),
        ({"backup": {"schedule": "@daily", "place": "file:///backups"}}, "Set backup.volume"),
        ({"backup": {"schedule": "@daily", "place": "/backups-2", "volume": VOLUME}}, "Use /backups"),
        ({"clients": {"advertisedAddresses": ["a:1", "b:1"]}}, "2 entries for 3 nodes"),
        ({"clients": {"advertisedAddresses": ["no-port"]}}, "advertisedAddresses"),
        ({"settings": {"listeners": {"web": {"listen": "0.0.0.0:1822"}}}}, "Choose another port"),
        ({"partitions": 3, "settings": {"listeners": {"web": {"listen": "0.0.0.0:2031"}}}}, "a partition needs"),
        ({"partitions": 5, "replicaCount": 5, "partitionReplicas": 5}, "6 × 384Mi"),
        ({"partitions": 5}, "at least 2304Mi"),
        ({"partitions": 8, "replicaCount": 5}, "7 × 384Mi"),
        ({"resources": {"limits": {"memory": "256Mi"}}}, "at least 384Mi"),
        ({"partitions": 65}, "partitions"),
    ],
    ids=str,
)
def test_values_that_would_install_and_then_fail_are_refused(values, advice):
    done = template(values)
    assert done.returncode == 1 and advice in done.stderr


def test_nodes_reach_the_port_of_every_partition_that_a_split_can_add():
    between_nodes = render()["NetworkPolicy", "konik"]["spec"]["ingress"][0]
    ports = [peer_address(Address("konik-0", 2011), number).port for number in range(1, PARTITIONS_MAX)]
    assert [each["port"] for each in between_nodes["ports"]] == ["nodes", *ports]


def test_a_backup_may_go_to_a_directory_on_the_volume():
    assert ("CronJob", "konik-backup") in render(backup=NIGHTLY | {"place": "/backups/orders", "volume": VOLUME})


@pytest.mark.parametrize(
    ("given", "advertised"),
    [
        (["lb.example.org:443"], ["lb.example.org:443"] * 3),
        (["k{index}.example.org:3000{index}"], [f"k{number}.example.org:3000{number}" for number in range(3)]),
        (["192.0.2.1:1", "[2001:db8::2]:2", "c:3", "spare:4"], ["192.0.2.1:1", "[2001:db8::2]:2", "c:3"]),
    ],
)
def test_advertised_addresses_reach_the_members_and_the_certificate(given, advertised):
    objects = render(clients={"advertisedAddresses": given})
    members = json.loads(objects["ConfigMap", "konik-members"]["data"]["KONIK_MEMBERS"]).values()
    assert [member["client"] for member in members] == advertised
    assert all(member["peer"].endswith(".konik-nodes.work.svc.cluster.local:2011") for member in members)
    signed = pod(objects["Job", "konik-certificates"])["spec"]["containers"][0]["args"][-1].split(",")
    assert {address.rpartition(":")[0].strip("[]") for address in advertised} <= set(signed)
    assert pod(objects["StatefulSet", "konik"])["metadata"]["annotations"], "a change has to restart the pods"


def test_ip_addresses_are_not_requested_as_dns_names():
    objects = render(tls=CERT_MANAGER, clients={"hosts": ["192.0.2.7", "2001:db8::7", "1.example.org"]})
    certificate = objects["Certificate", "konik-clients-tls"]["spec"]
    assert certificate["ipAddresses"] == ["192.0.2.7", "2001:db8::7"]
    assert certificate["dnsNames"][-2:] == ["1.example.org", "localhost"]


@pytest.mark.parametrize("form", [dict, json.dumps], ids=["table", "JSON"])
def test_a_further_listener_gets_its_ports_and_passes_the_network_policy(form):
    listeners = {"a-long-name_of_a_listener": {"listen": "0.0.0.0:8443"}, "local": {"listen": "127.0.0.1:9000"}}
    objects = render(settings={"listeners": form(listeners)}, networkPolicy={"clients": [{"podSelector": {}}]})
    ports = pod(objects["StatefulSet", "konik"])["spec"]["containers"][0]["ports"]
    assert ports[3:] == [{"name": "listener-8443", "containerPort": 8443}]
    for service in ("konik", "konik-nodes"):
        assert objects["Service", service]["spec"]["ports"][-1]["targetPort"] == "listener-8443"
    allowed = {"ports": [{"port": "clients"}, {"port": "listener-8443"}], "from": [{"podSelector": {}}]}
    assert allowed in objects["NetworkPolicy", "konik"]["spec"]["ingress"]


def test_the_public_service_has_only_its_own_port_and_no_other_service_has_that():
    assert ("Service", "konik-public") not in render(public=None)
    objects = render(public={"url": "https://forms.example.org"}, networkPolicy={"clients": [{"podSelector": {}}]})
    services = {name: found["spec"]["ports"] for (kind, name), found in objects.items() if kind == "Service"}
    assert services.pop("konik-public") == [{"name": "public", "port": 80, "targetPort": "public"}]
    assert "public" not in json.dumps(services)
    assert {"ports": [{"port": "public"}]} in objects["NetworkPolicy", "konik"]["spec"]["ingress"]


def test_a_strict_network_policy_lets_in_the_jobs_of_the_chart():
    others = [{"podSelector": {"matchLabels": {"app": "other"}}}]
    objects = render(backup=NIGHTLY, networkPolicy={"clients": others, "monitoring": others})
    rules = objects["NetworkPolicy", "konik"]["spec"]["ingress"]
    callers = ("CronJob", "backup"), ("Job", "scale-down"), ("Pod", "test")
    for kind, name in (*callers, ("Deployment", "backup"), ("CronJob", "verify")):
        labels = pod(objects[kind, f"konik-{name}"])["metadata"]["labels"].items()
        matching = [
            rule for rule in rules if any(s["podSelector"]["matchLabels"].items() <= labels for s in rule["from"])
        ]
        assert [port["port"] for rule in matching for port in rule["ports"]] == ["clients", "http"]


@pytest.mark.parametrize(
    ("flags", "values", "user"),
    [
        ((), {}, 10001),
        (("--api-versions", "security.openshift.io/v1"), {}, None),
        (("--api-versions", "security.openshift.io/v1"), {"openShift": False}, 10001),
        ((), {"openShift": True}, None),
        ((), {"podSecurityContext": {"runAsUser": 1000680000, "fsGroup": 1000680000}}, 1000680000),
    ],
)
def test_every_pod_runs_as_the_user_that_the_platform_allows(flags, values, user):
    for each in pods(render(*flags, backup=NIGHTLY, **values)):
        context = each["spec"]["securityContext"]
        assert (context.get("runAsUser"), context.get("fsGroup"), context["runAsNonRoot"]) == (user, user, True)


@pytest.mark.parametrize(("given", "account"), [("", "konik"), ("uploader", "uploader")])
def test_the_backup_job_has_a_service_account(given, account):
    objects = render(backup=NIGHTLY | {"serviceAccountName": given})
    assert pod(objects["CronJob", "konik-backup"])["spec"]["serviceAccountName"] == account


def test_the_continuous_backup_needs_no_schedule_and_gets_no_calls():
    objects = render(backup={"continuous": True, "keepFor": "3d", "baseEvery": None, "volume": VOLUME})
    assert ("CronJob", "konik-backup") not in objects
    deployment = objects["Deployment", "konik-backup"]
    [container], labels = pod(deployment)["spec"]["containers"], pod(deployment)["metadata"]["labels"].items()
    assert container["args"][:4] == ["/backups", "--follow", "--keep=3d", "--server=konik.work:2023"]
    assert deployment["spec"]["selector"]["matchLabels"].items() <= labels
    assert not objects["Service", "konik"]["spec"]["selector"].items() <= labels


def test_a_cluster_that_is_restored_to_a_time_leaves_its_source_alone():
    objects = render(backup=NIGHTLY, restore={"name": "2026-12-24T09:30:00Z", "paused": True})
    restore = pod(objects["StatefulSet", "konik"])["spec"]["initContainers"][0]
    assert restore["args"] == [NIGHTLY["place"], "2026-12-24T09:30:00Z"]
    assert {"name": "RESTORE_PAUSED", "value": "true"} in restore["env"]
    assert ("Deployment", "konik-backup") not in objects


@pytest.mark.parametrize("restored", ["", BACKUP])
def test_writers_get_the_public_keys_and_only_readers_the_private_one(restored):
    objects = render(backup=NIGHTLY | {"encryptTo": PUBLIC_KEYS, "keySecret": "private"}, restore={"name": restored})
    readers = []
    for spec in (each["spec"] for each in pods(objects)):
        keys = [each["name"] for each in spec.get("volumes", []) if "private" in each.get("secret", {}).values()]
        for container in spec["containers"] + spec.get("initContainers", []):
            for mount in (each for each in container.get("volumeMounts", []) if each["name"] in keys):
                assert f"{mount['mountPath']}/backup.key" in json.dumps(container)
                readers.append(container["command"][-1])
    assert sorted(readers) == (["restore", "verify"] if restored else ["verify"])
    for kind in ["CronJob"] if restored else ["CronJob", "Deployment"]:
        [writer] = pod(objects[kind, "konik-backup"])["spec"]["containers"]
        assert {f"--encrypt-to={key}" for key in PUBLIC_KEYS} <= set(writer["args"])


def test_the_backup_pods_have_resources_of_their_own():
    def limits(**given):
        objects = render(backup=NIGHTLY | {name: {"limits": {"memory": limit}} for name, limit in given.items()})
        owners = ("Deployment", "konik-backup"), ("CronJob", "konik-backup"), ("CronJob", "konik-verify")
        return [pod(objects[each])["spec"]["containers"][0]["resources"]["limits"]["memory"] for each in owners]

    assert limits() == ["256Mi", "256Mi", "2Gi"]
    assert limits(resources="1Gi", verifyResources="3Gi") == ["1Gi", "1Gi", "3Gi"]


def test_every_job_that_fails_leaves_its_reason():
    objects = render(backup=NIGHTLY)
    jobs = {key: job for key, job in objects.items() if key[0] in ("Job", "CronJob", "Pod")}
    assert len(jobs) == 6
    for (kind, name), job in jobs.items():
        spec = pod(job)["spec"]
        assert spec["restartPolicy"] == "Never", f"Kubernetes would delete the pod of {name} with its log"
        assert {container["terminationMessagePolicy"] for container in spec["containers"]} == {"FallbackToLogsOnError"}
        if kind != "CronJob":
            hook = job["metadata"]["annotations"]
            assert hook["helm.sh/hook-output-log-policy"] == "hook-failed"
            assert "hook-failed" not in hook["helm.sh/hook-delete-policy"]


def test_the_longest_name_fits_every_kind_of_object():
    for kind, name in render(fullnameOverride="k" * 60, backup=NIGHTLY):
        assert len(name) <= (52 if kind in ("CronJob", "StatefulSet") else 63)


def test_the_restore_sees_the_files_that_the_settings_name():
    mount = {"name": "more", "mountPath": "/more"}
    objects = render(restore={"name": BACKUP}, backup=NIGHTLY, extraVolumeMounts=[mount])
    assert mount in pod(objects["StatefulSet", "konik"])["spec"]["initContainers"][0]["volumeMounts"]


def test_the_alert_for_a_cluster_that_is_down_names_the_job_of_the_release():
    objects = render(monitoring={"serviceMonitor": True, "alerts": True})
    rules = {rule["alert"]: rule["expr"] for rule in objects["PrometheusRule", "konik"]["spec"]["groups"][0]["rules"]}
    assert rules["KonikClusterDown"] == 'absent(konik_role{namespace="work", job="konik-nodes"})'


@pytest.mark.parametrize(
    "values",
    [
        {"settings": FILES, "backup": NIGHTLY},
        {"settings": {"listeners": {"web": {"files": "s3://example/konik"}}}, "collector": None},
        {"collector": {"objects": "s3://example/konik"}, "clients": {"allowAnonymous": True}},
    ],
    ids=["http_files", "listener", "workers only"],
)
def test_a_cluster_with_an_object_store_has_a_collector(values):
    mounts = [{"name": "keys", "mountPath": "/keys"}, {"name": "data", "mountPath": "/data"}]
    access = {"extraEnv": [{"name": "AWS_REGION", "value": "eu"}], "extraVolumes": [{"name": "keys", "emptyDir": {}}]}
    spec = pod(render(**values, **access, extraVolumeMounts=mounts)["Deployment", "konik-collector"])["spec"]
    [collector] = spec["containers"]
    variables = {each["name"]: each["value"] for each in collector["env"]}

    assert collector["args"] == ["--all-tenants", "--keep-unused=15d"]
    assert (variables["KONIK_OBJECTS"], variables["AWS_REGION"]) == ("s3://example/konik", "eu")
    assert ("KONIK_CERTIFICATES" in variables) == ("clients" not in values)
    assert [each["name"] for each in collector["volumeMounts"]] == [each["name"] for each in spec["volumes"]]


def test_the_values_of_the_last_release_are_enough(tmp_path):
    """`helm upgrade --reuse-values` leaves out the defaults of values that are new."""
    released = release().source / CHART.relative_to(CHART.parents[2])
    chart = shutil.copytree(CHART, tmp_path / "konik")
    shutil.copy(released / "values.yaml", chart)
    for file in (released / "ci").iterdir():
        values = yaml.safe_load(file.read_text())
        assert render(chart=released, **values).keys() <= render(chart=chart, **values).keys()


@pytest.mark.parametrize(
    ("values", "administrator"),
    [({}, "operator"), ({"settings": {"administrator": "ada"}}, "ada"), ({"clients": {"allowAnonymous": True}}, None)],
)
def test_the_nodes_know_the_first_administrator(values, administrator):
    [node] = pod(render(**values)["StatefulSet", "konik"])["spec"]["containers"]
    assert {each["name"]: each.get("value") for each in node["env"]}.get("KONIK_ADMINISTRATOR") == administrator
