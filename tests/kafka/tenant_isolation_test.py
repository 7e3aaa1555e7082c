"""What the administrators of one tenant, or of a few topics, cannot do to others."""

import random
from collections import Counter
from collections.abc import Callable
from typing import Any
from urllib.error import HTTPError

import andyx
import pytest
from confluent_kafka import KafkaError
from harness.seeds import seed
from kafka.protocol.metadata import FindCoordinatorRequest

from http_users_test import PASSWORD, Http, acls_of, topic_acl
from support.groups import commit_request, partition_errors
from support.nodes import Node
from support.operating import BROKER, configs, configure, log_in, mechanisms, quotas, set_password, set_quota
from support.raw import Connection, records_of
from support.records import fetch_request, fetched
from support.registry import Registry, schema_body
from support.servers import Servers
from support.waiting import wait_for


def attempt(user: Http, method: str, path: str, body: Any = None) -> bool:
    """Returns whether the request was accepted."""
    try:
        user(method, path, body)
    except HTTPError as error:
        if error.code >= 500:
            raise
        return False
    return True


def new_user(name: str, *grants: str, namespace: str | None = None) -> dict[str, Any]:
    return {"user": name, "password": PASSWORD, "grants": grants, "kafka_namespace": namespace}


def create(creator: Http, name: str, *grants: str, namespace: str | None = None) -> Http:
    creator("POST", "/users", new_user(name, *grants, namespace=namespace))
    return Http(creator.node, name)


def root_of(node: Node) -> Http:
    node.cli("user", "create", "root", "--admin", "*", stdin=PASSWORD)
    return Http(node, "root")


def new_tenant(root: Http, name: str) -> Http:
    """Returns the administrator of a new tenant, who has the tenant's name."""
    root("PUT", f"/topics/{name}/p/c/orders")
    return root.create(name, f"admin:{name}")


@pytest.fixture(scope="module")
def root(module_servers: Servers) -> Http:
    return root_of(module_servers.start_node("--require-auth"))


@pytest.fixture
def shop(root: Http, topic: str) -> Http:
    return new_tenant(root, f"shop-{topic}")


@pytest.fixture
def lab(root: Http, topic: str) -> Http:
    return new_tenant(root, f"lab-{topic}")


def test_a_user_without_grants_belongs_to_its_namespace(shop: Http, lab: Http, topic: str) -> None:
    billing = create(shop, topic, namespace=f"{shop.name}/p/c")
    shop("POST", acls_of(shop.name), topic_acl(billing.name, "write"))
    path = f"/users/{billing.name}"
    assert lab.error("PATCH", path, {"grants": [f"produce:{lab.name}"], "kafka_namespace": f"{lab.name}/p/c"}) == 403
    assert [lab.error("GET", path), lab.error("DELETE", path)] == [404, 403]
    assert billing.can(f"{shop.name}/p/c/orders") == {"produce"}
    assert shop("PATCH", path, {"password": PASSWORD})["manageable"]
    shop("DELETE", path)


def test_a_token_without_grants_is_not_deleted_through_a_scope(root: Http, shop: Http) -> None:
    key = shop("POST", f"/tenants/{shop.name}/tokens", {"roles": ["consume"]})["token"]
    root.node.cli("user", "alter", key, "--remove", shop.name)
    root.node.cli("user", "alter", key, "--expires", "+1d")
    assert root.error("DELETE", f"/tenants/{shop.name}/tokens/{key}") == 404


def test_an_allow_for_everyone_stays_in_its_namespace(root: Http, shop: Http, lab: Http, topic: str) -> None:
    namespace, orders = f"{shop.name}/p/c", f"{shop.name}/p/c/orders"
    shop("POST", acls_of(shop.name), topic_acl("*", "write"))
    assert create(root, f"a-{topic}", namespace=namespace).can(orders) == {"produce"}
    assert create(shop, f"b-{topic}", f"monitor:{namespace}/other").can(orders) == {"produce"}
    assert lab.error("POST", f"/topics/{orders}/messages", b"x") == 403
    assert lab.error("PATCH", f"/users/{lab.name}", {"kafka_namespace": namespace}) == 403
    assert lab.error("POST", "/users", new_user(topic, f"monitor:{lab.name}", namespace=namespace)) == 403

    shop("POST", acls_of(shop.name), topic_acl(lab.name, "read"))
    assert lab.can(orders) == {"read", "consume"}
    shop("POST", acls_of(shop.name), topic_acl("*", "read", "deny"))
    assert lab.can(orders) == set()


def test_a_user_that_loses_its_last_grant_stays_in_its_tenant(root: Http, lab: Http, topic: str) -> None:
    orders = "default/default/default/orders"
    root("POST", "/tenants/default/products/default/components/default/acls", topic_acl("*", "write"))
    assert root.create(topic).can(orders) == {"produce"}

    revoked = lab.create(f"a-{topic}", f"consume:{lab.name}/p")
    lab("PATCH", f"/users/{revoked.name}", {"revoke": [f"{lab.name}/p"]})
    lab("PUT", f"/tenants/{lab.name}/products/gone")
    deleted = lab.create(f"b-{topic}", f"consume:{lab.name}/gone")
    lab("DELETE", f"/tenants/{lab.name}/products/gone")
    cleared = create(lab, f"c-{topic}", namespace=f"{lab.name}/p/c")
    lab("PATCH", f"/users/{cleared.name}", {"kafka_namespace": ""})
    for user in (revoked, deleted, cleared):
        assert user.can(orders) == set()
        lab("PATCH", f"/users/{user.name}", {"grants": [f"produce:{lab.name}"]})
        assert user.can(f"{lab.name}/p/c/orders") == {"produce"}


def test_losing_the_last_grant_does_not_restrict_a_later_one(root: Http, lab: Http, topic: str) -> None:
    user = lab.create(topic, f"consume:{lab.name}/p")
    lab("PATCH", f"/users/{user.name}", {"revoke": [f"{lab.name}/p"]})
    root("PATCH", f"/users/{user.name}", {"grants": ["produce:*"]})
    assert user.can(f"{lab.name}/p/c/orders") == {"produce"}


def test_a_new_tenant_does_not_inherit_the_users_of_a_deleted_one(root: Http, topic: str) -> None:
    root("PUT", f"/tenants/{topic}")
    former = root.create(f"former-{topic}", f"consume:{topic}")
    root("DELETE", f"/tenants/{topic}")
    assert new_tenant(root, topic).error("PATCH", f"/users/{former.name}", {"grants": [f"produce:{topic}"]}) == 403


@pytest.mark.parametrize(
    ("deny", "rejected", "accepted"),
    [
        ({}, "consume:orders", "produce:orders"),
        ({}, "admin:or*", "admin:other"),
        ({}, "consume:orders.dead", "consume:orders.*"),
        ({}, "consume:o* nothing:other", "consume:o* nothing:orders"),
        ({"pattern_type": "prefixed"}, "consume:o* nothing:orders", "consume:o* nothing:ord*"),
        ({"pattern_type": "prefixed", "resource_name": "orders."}, "consume:orders", "consume:other"),
        ({"resource_name": "*", "operation": "delete"}, "admin:other", "consume:other"),
        ({"host": "192.0.2.1"}, "consume:orders", "monitor:orders"),
        ({"resource_type": "group"}, "consume:other", "produce:other"),
        ({"resource_type": "transactional_id", "operation": "write"}, "produce:other", "consume:other"),
    ],
)
def test_a_denied_operation_cannot_be_granted(shop: Http, deny: dict[str, str], rejected: str, accepted: str) -> None:
    def grants(text: str) -> list[str]:
        return text.replace(":", f":{shop.name}/p/c/").split()

    denied = shop.create(f"denied-{shop.name}", *grants("admin:o*"))
    shop("POST", acls_of(shop.name), topic_acl(denied.name, "read", "deny") | deny)
    assert denied.error("POST", "/users", new_user(f"new-{shop.name}", *grants(rejected))) == 403
    denied.create(f"new-{shop.name}", *grants(accepted))


def test_a_deny_is_not_escaped_through_tokens_or_existing_users(shop: Http, topic: str) -> None:
    orders, prefix = f"{shop.name}/p/c/orders", f"{shop.name}/p/c/o*"
    denied = shop.create(topic, f"admin:{prefix}")
    reader = denied.create(f"a-{topic}", f"consume:{orders}")
    excluded = denied.create(f"b-{topic}", f"consume:{prefix}", f"nothing:{orders}")
    shop("POST", acls_of(shop.name), topic_acl(denied.name, "read", "deny"))
    with shop.node.client(user=denied.name, password=PASSWORD) as client:
        with pytest.raises(andyx.Error, match="unauthorized"):
            client.admin.users.create_token(andyx.Grant(orders, consume=True))
        client.admin.users.create_token(andyx.Grant(orders, produce=True))
    assert denied.error("PATCH", f"/users/{reader.name}", {"password": PASSWORD}) == 403
    assert denied.error("PATCH", f"/users/{excluded.name}", {"revoke": [orders]}) == 403
    denied("PATCH", f"/users/{reader.name}", {"revoke": [orders]})
    denied("DELETE", f"/users/{reader.name}")

    shop("POST", acls_of(shop.name), topic_acl("*", "read"))
    assert denied.error("POST", "/users", new_user(reader.name, f"monitor:{orders}")) == 403


LAB_USERS = ["lab-1", "lab-2", "lab-3"]
OTHER_USERS: dict[str, tuple[list[str], str | None]] = {
    "reader": (["consume:shop"], None),
    "billing": ([], "shop/p/c"),
    "guest": (["consume:lab/p"], "shop/p/c"),
    "shared": (["produce:shop/p", "produce:lab/p"], None),
    "unassigned": ([], None),
}


def random_change(generator: random.Random, tokens: list[str]) -> tuple[str, str, str, Any]:
    """Returns the kind, method, path and body of a request, which is more often about lab than about shop."""
    choose = generator.choice

    def tenant() -> str:
        return choose(["lab", "lab", "lab", "shop"])

    def resources() -> list[str]:
        suffixes = ["", "", "/p", "/spare", "/p/c", "/p/c/orders", "/p/c/o*", "*"]
        return [tenant() + choose(suffixes) for _ in range(choose([0, 1, 1, 2]))]

    own = choose(LAB_USERS)
    user = choose([own, choose([*OTHER_USERS, "shop", *tokens])])
    scope = f"/tenants/{tenant()}"
    fields = {
        "grants": [f"{choose(['admin', 'admin', 'produce', 'consume', 'nothing'])}:{each}" for each in resources()],
        "kafka_namespace": choose([None, "", f"{tenant()}/p/c"]),
    }
    more: dict[str, Any] = choose([{}, {"revoke": resources()}, {"password": PASSWORD}, {"expires": "+1d"}])
    acl = topic_acl(choose([user, "*"]), choose(["all", "read", "write"]), choose(["allow", "deny"]))
    setting = choose([{"authorization": False}, {"max-message-bytes": 1}, {"quota-requests": 1}])
    changes: list[tuple[str, str, str, Any]] = [
        *[("create user", "POST", "/users", new_user(user) | fields)] * 3,
        *[("alter user", "PATCH", f"/users/{user}", fields | more)] * 6,
        ("delete user", "DELETE", f"/users/{user}", None),
        ("token", "POST", f"{scope}/tokens", {"roles": ["admin"]}),
        ("token", "DELETE", f"{scope}/tokens/{choose(tokens)}", None),
        *[("acl", "POST", acls_of(tenant()) + choose(["", "/delete"]), acl)] * 2,
        ("settings", "PUT", f"{scope}/settings", setting),
        ("settings", "PUT", f"{choose([scope, '/clusters'])}/retentions", {"hard_ms": 1}),
        ("scope", choose(["PUT", "DELETE"]), f"{scope}/products/spare", None),
    ]
    return choose(changes)


def test_random_changes_by_one_tenant_leave_another_unchanged(start_node: Callable[..., Node]) -> None:
    generator = random.Random(seed())
    root = root_of(start_node("--require-auth", "--kafka-namespace", "shop/p/c"))
    shop, lab = new_tenant(root, "shop"), new_tenant(root, "lab")
    orders = "shop/p/c/orders"
    token = Http(root.node, *shop("POST", "/tenants/shop/tokens", {"roles": ["consume"]})["secret"].split(":"))
    others = [create(root, name, *grants, namespace=namespace) for name, (grants, namespace) in OTHER_USERS.items()]
    for acl in (topic_acl("*", "read"), topic_acl("billing", "write"), topic_acl("shared", "read", "deny")):
        shop("POST", acls_of("shop"), acl)
    shop("POST", f"/topics/{orders}/messages", b"paid")

    def without_acls_of_lab(identity: Any) -> Any:
        return identity | {"acls": [acl for acl in identity["acls"] if not acl["namespace"].startswith("lab/")]}

    def state_of_shop() -> list[Any]:
        paths = ["/users", acls_of("shop"), "/tenants/shop", "/tenants/shop/tokens", f"/topics/{orders}/messages"]
        return [
            *(shop("GET", path) for path in paths),
            *(without_acls_of_lab(user("GET", f"/whoami?path={orders}")) for user in (shop, token, *others)),
            *(without_acls_of_lab(user) for user in root("GET", "/users")["users"] if user["user"] in OTHER_USERS),
        ]

    expected = state_of_shop()
    accepted: Counter[str] = Counter()
    lab_users = [lab]
    for _ in range(600):
        actor = generator.choice([lab, generator.choice(lab_users)])
        kind, *request = random_change(generator, [token.name])
        if not attempt(actor, *request):
            continue
        print(actor.name, *request)
        accepted[kind] += 1
        assert state_of_shop() == expected
        existing = [user["user"] for user in root("GET", "/users")["users"]]
        lab_users = [Http(root.node, name) for name in existing if name.startswith("lab")]
        for user in lab_users:
            assert user.can(orders) == set(), user.name
    assert state_of_shop() == expected
    assert {"create user", "alter user", "token", "acl", "settings"} <= set(accepted)


def test_the_requests_of_operating_tools_stay_within_a_tenant(root: Http, shop: Http, lab: Http, topic: str) -> None:
    denied = KafkaError.CLUSTER_AUTHORIZATION_FAILED
    for admin in (shop, lab):
        root("PATCH", f"/users/{admin.name}", {"kafka_namespace": f"{admin.name}/p/c"})
    with log_in(root.node, shop.name, PASSWORD) as ours, log_in(root.node, lab.name, PASSWORD) as theirs:
        assert set_password(ours, topic, PASSWORD) == 0
        assert shop("GET", f"/users/{topic}")["kafka_namespace"] == f"{shop.name}/p/c"
        assert {set_password(theirs, topic, password) for password in (PASSWORD, "taken over", None)} == {denied}
        root.node.cli("user", "alter", topic, "--set", "quota-bytes-in=1000000")
        assert (list(mechanisms(theirs)), quotas(theirs), quotas(ours)) == ([lab.name], {}, {(topic,): 1e6})
        assert set_quota(ours, {"user": topic}, None) == configure(ours, "", {"log.retention.ms": 1}, BROKER) == denied
        assert str(root.node.data) not in configs(ours, "1", BROKER)["log.dirs"]

        session = ours.request(fetch_request("orders", {0: 0}, session_epoch=0), 12).session_id
        request = fetch_request("orders", {}, session_id=session, session_epoch=1)
        assert [each.request(request, 12).error_code for each in (theirs, ours)] == [KafkaError.FETCH_SESSION_ID_NOT_FOUND, 0]

        wait_for(lambda: ours.request(FindCoordinatorRequest(key="any"), 2).error_code == 0)
        commits = [commit_request(group, "orders", {0: 0}) for group in ("open", "secret")]
        wait_for(lambda: all(partition_errors(ours.request(commit, 8)) == [0] for commit in commits))
        assert (groups_in_offsets_topic(ours), groups_in_offsets_topic(theirs)) == ({b"open", b"secret"}, set())
    shop("PATCH", f"/users/{topic}", {"grants": [f"monitor:{shop.name}"]})
    shop("POST", acls_of(shop.name), topic_acl(topic, "describe", "deny") | {"resource_type": "group", "resource_name": "secret"})
    with log_in(root.node, topic, PASSWORD) as monitor:
        assert groups_in_offsets_topic(monitor) == {b"open"}


def test_a_tenant_cannot_reach_another_through_backups(shop: Http, lab: Http) -> None:
    restore = {"topic": f"{shop.name}/p/c/orders", "new_name": f"{lab.name}/p/c/copy"}
    for method, path, body in (("GET", "", None), ("GET", "/status", None), ("POST", "", {}), ("POST", "/restore-topic", restore)):
        assert lab.error(method, f"/clusters/backups{path}", body) in (401, 403)
    assert lab.error("POST", "/clusters/backups", {"verify": True}) in (401, 403)


def test_schemas_stay_within_their_namespace(root: Http, shop: Http, lab: Http, topic: str) -> None:
    namespace = f"{shop.name}/p/c"
    billing = create(shop, topic, namespace=namespace)
    ours = Registry(root.node, credentials=f"{billing.name}:{PASSWORD}")
    assert (ours.error("GET", "/subjects"), Registry(root.node).error("GET", "/subjects")) == (40301, 401)
    shop("POST", acls_of(shop.name), topic_acl("*", "write"))
    by_id = f"/schemas/ids/{ours.register('orders-value', ['int'])}"
    assert ours.get(f"{by_id}/subjects") == ["orders-value"]
    for path in ("other-value/versions", "orders/versions", "orders-value/versions?import=true"):
        assert ours.error("POST", f"/subjects/{path}", schema_body(["long"])) == 40301
    assert ours.error("DELETE", "/subjects/orders-value") == ours.error("PUT", "/config", {}) == 40301

    for name, code in ((namespace, 40301), (f"{lab.name}/p/c", 40403)):
        assert Registry(root.node, name, f"{lab.name}:{PASSWORD}").error("GET", by_id) == code
    assert [len(admin("GET", "/schemas")["namespaces"]) for admin in (shop, lab)] == [1, 0]
    shop("PUT", f"/topics/{namespace}/orders/settings", {"schema-validation": "payload"})
    assert [user.error("POST", f"/topics/{namespace}/orders/messages", b"x") for user in (shop, lab)] == [400, 403]

    shop("DELETE", f"/topics/{namespace}/orders")
    assert shop.error("DELETE", f"/tenants/{shop.name}/products/p/components/c") == 409
    Registry(root.node, namespace, f"{shop.name}:{PASSWORD}").call("DELETE", "/subjects/orders-value")
    shop("DELETE", f"/tenants/{shop.name}/products/p/components/c")
    assert shop("GET", "/schemas")["namespaces"] == []


def groups_in_offsets_topic(connection: Connection) -> set[bytes]:
    request = fetch_request("__consumer_offsets", dict.fromkeys(range(16), 0))
    wait_for(lambda: not any(each.error_code for each in fetched(connection.request(request, 12))))
    keys = [record.key for each in fetched(connection.request(request, 12)) for record in records_of(each.records)]
    return {key[4 : 4 + key[3]] for key in keys} - {b""}
