"""The setting user-names keeps a tenant from claiming the names of another tenant's clients."""

import json
import ssl
import subprocess
import urllib.request
from collections.abc import Callable
from pathlib import Path

from http_users_test import PASSWORD, Http
from support.nodes import Node, run_program
from support.packages import CLI, SERVER
from tenant_isolation_test import attempt, new_tenant, new_user, root_of


def assign(node: Node, tenant: str, patterns: str) -> str:
    """Returns the error, or an empty string."""
    return node.try_cli("tenant", "settings", tenant, "--set", f"user-names={patterns}").stderr


def test_only_the_tenant_with_the_longest_matching_pattern_can_claim_a_name(start_node: Callable[..., Node]) -> None:
    node = start_node("--require-auth")
    root = root_of(node)
    shop, lab = new_tenant(root, "shop"), new_tenant(root, "lab")

    def claims(admin: Http, name: str) -> bool:
        return attempt(admin, "POST", "/users", new_user(name, f"produce:{admin.name}"))

    assert claims(lab, "early.example.org")
    assert "early.example.org" in assign(node, "shop", "*.example.org")
    node.cli("user", "delete", "early.example.org", "--yes")
    assert not assign(node, "shop", "*.example.org, shop-*-prod")
    assert "already assigned" in assign(node, "lab", "*.example.org")
    assert "bad_argument" in assign(node, "lab", "a,,b")
    assert not assign(node, "lab", "*.lab.example.org")
    node.restart()

    assert [claims(lab, name) for name in ("web.example.org", "shop-1-prod", "shop-prod", "web.lab.example.org")] == [
        False,
        False,
        True,
        True,
    ]
    assert [claims(shop, name) for name in ("web.example.org", "db.lab.example.org")] == [True, False]
    assert attempt(root, "POST", "/users", new_user("shared.example.org", "produce:lab"))

    token = node.data / "lab.password"
    token.write_text(PASSWORD)
    as_lab: list[str | Path] = ["--server", node.native, "--user", "lab", "--password-file", token]
    assert "unauthorized" in run_program(CLI, *as_lab, "tenant", "settings", "lab", "--set", "user-names=*").stderr
    assert not assign(node, "shop", "")
    assert claims(lab, "db.example.org")


def test_an_unassigned_name_in_a_certificate_cannot_lock_its_client_out(
    start_node: Callable[..., Node], tmp_path: Path
) -> None:
    subprocess.run([SERVER, "certs", tmp_path, "127.0.0.1"], check=True, capture_output=True)
    subprocess.run(
        [
            *("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"),
            *("-CA", "ca.pem", "-CAkey", "ca.key", "-keyout", "web.key", "-out", "web.pem", "-subj", "/CN=web"),
            *("-addext", "subjectAltName=DNS:web.shop.example.org", "-addext", "basicConstraints=CA:FALSE"),
        ],
        cwd=tmp_path,
        check=True,
        capture_output=True,
    )
    files = {"--tls-cert": "node.pem", "--tls-key": "node.key", "--tls-client-ca": "ca.pem"}
    node = start_node("--require-auth", *(word for flag, name in files.items() for word in (flag, tmp_path / name)))
    context = ssl.create_default_context(cafile=tmp_path / "ca.pem")
    context.load_cert_chain(tmp_path / "web.pem", tmp_path / "web.key")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))

    def user_of_certificate() -> str | None:
        with opener.open(f"https://{node.http_address}/api/v3/whoami") as response:
            return json.load(response)["user"]

    for tenant, name in [("lab", "web"), ("shop", "web.shop.example.org")]:
        node.cli("tenant", "create", tenant)
        node.cli("user", "create", name, "--certificate", "--produce", tenant)
    assert user_of_certificate() is None
    assert not assign(node, "shop", "*.shop.example.org")
    assert user_of_certificate() == "web.shop.example.org"
