"""The overview and the cluster page."""

import itertools

from conftest import MARKUP, TOPIC, dialog, press, submit
from harness.cluster import Cluster
from playwright.sync_api import expect


def banners(page):
    return page.get_by_label("What needs attention").locator(".box")


def test_an_offline_node_is_one_problem(tmp_path, look):
    cluster = Cluster(tmp_path, failover=True)
    url = cluster.nodes[0].url
    try:
        page = look(url)
        assert page.request.put(
            f"{url}/api/v3{TOPIC}/orders", data={"partitions": 3}
        ).ok
        expect(page.get_by_text("3 of 3")).to_be_visible()
        cluster.kill(3)
        expect(banners(page)).to_have_count(1)
        expect(banners(page)).to_contain_text(
            "3 partitions have fewer in-sync replicas"
        )
        expect(banners(page)).to_contain_text("Node 3")
        expect(banners(page)).to_contain_text("Restart the node.")
        banners(page).get_by_role("link", name="Details").click()
        expect(page.locator("h1")).to_contain_text("Node 3")
        page.get_by_role("link", name="Cluster", exact=True).click()
        expect(
            page.get_by_role("row", name="offline").get_by_role("button")
        ).to_have_text("Drain")
        press(page.get_by_role("row", name="Node 2"), "Safe to stop?")
        expect(dialog(page)).to_contain_text("No: ")
        submit(page, "Close")
        cluster.start(3)
        expect(page.get_by_text("offline")).to_have_count(0)
        page.get_by_role("link", name="Overview").click()
        expect(page.get_by_text("No problems found.")).to_be_visible()

        page.get_by_role("link", name="Cluster", exact=True).click()
        row = page.get_by_role("row", name="Node 3")
        press(row, "Demote")
        submit(page, "Demote")
        expect(row).to_contain_text("demoted")
        press(row, "Stop demoting")
        submit(page, "Stop demoting")
        press(row, "Drain")
        submit(page, "Drain")
        press(row, "Remove")
        dialog(page).get_by_label("Type 3 to confirm").fill("3")
        press(dialog(page), "Remove node")
        expect(
            dialog(page).get_by_role("alert")
        ).to_be_visible()  # Its replicas have no other node to move to.
        submit(page, "Cancel")
        press(row, "Stop draining")
        submit(page, "Stop draining")
        expect(page.get_by_role("status")).to_have_text(
            "Node 3 accepts replicas again."
        )
    finally:
        cluster.close()


def test_balancing_is_paused_and_resumed(server, look):
    page = look(server.url, "cluster")
    for action, paused in [("Pause", True), ("Resume", False)]:
        press(page, f"{action} balancing")
        submit(page, action)
        assert server.ask("GET", "/clusters")["balancing_paused"] == paused


def test_the_overview_shows_waiting_dead_letters_and_lag(own_server, look):
    server = own_server()
    server.ask("PUT", f"{TOPIC}/orders", {})
    server.ask("PUT", f"{TOPIC}/orders/subscriptions/billing", {"from": "earliest"})
    server.ask("POST", f"{TOPIC}/orders/messages?format=json", [{"payload": "m"}] * 5)
    server.ask(
        "POST", f"{TOPIC}/orders.dead/messages?format=json", [{"payload": "m"}] * 3
    )
    server.ask("POST", f"{TOPIC}/retried.dead/messages", b"m")
    server.ask("PUT", f"{TOPIC}/retried", {})
    server.ask("POST", f"{TOPIC}/retried/dead-letters/redrive", {})
    assert server.ask("GET", "/activities/subscriptions/count") == {"count": 2}
    page = look(server.url)
    expect(page.get_by_role("link", name="1 subscription", exact=True)).to_be_visible()
    expect(
        page.get_by_role("link", name="3 waiting dead letters", exact=True)
    ).to_be_visible()
    expect(
        page.get_by_role("row", name="billing").get_by_role("cell").nth(2)
    ).to_have_text("5")
    expect(page.locator("canvas").first).to_be_visible()
    banners(page).filter(has_text="dead letters").get_by_role(
        "link", name="Details"
    ).click()
    expect(
        page.get_by_role("row", name="orders").get_by_role("button", name="Redrive")
    ).to_be_enabled()


def test_the_texts_of_problems_and_nodes_stay_text(server, look):
    """No real server reports markup in all of these fields, so it is added to the responses."""

    def add_problems(route):
        texts = {
            "summary": MARKUP,
            "effects": [MARKUP],
            "remedy": MARKUP,
            "topic": MARKUP,
            "subscription": MARKUP,
        }
        problems = [
            {
                "id": str(i),
                "code": "no_consumer",
                "severity": "warning",
                "nodes": [],
                **texts,
            }
            for i in range(7)
        ]
        problems[-1] |= {"topic": None}
        route.fulfill(json=route.fetch().json() | {"problems": problems, "omitted": 0})

    def add_notes(route):
        cluster = route.fetch().json() | {"metadata_store": MARKUP}
        cluster["nodes"][0] |= {
            "host": MARKUP,
            "zone": MARKUP,
            "server_version": MARKUP,
        }
        route.fulfill(json=cluster)

    page = look(server.url, "producers")
    page.route("**/activities/problems", add_problems)
    page.route("**/api/v3/clusters", add_notes)
    page.get_by_role("link", name="Overview").click()
    expect(page.get_by_text("2 more problems are not shown.")).to_be_visible()
    press(page, "Show more")
    expect(banners(page)).to_have_text([f"{MARKUP} Details{MARKUP}{MARKUP}"] * 7)
    page.get_by_role("link", name="Cluster", exact=True).click()
    expect(page.get_by_role("main").get_by_text(MARKUP)).to_have_count(7)
    page.unroute_all(behavior="ignoreErrors")


def test_the_overview_predicts_when_a_disk_will_be_full(server, look):
    free_gigabytes = itertools.chain([100], itertools.repeat(90))

    def fill_disk(route):
        cluster = route.fetch().json()
        cluster["nodes"][0] |= {
            "disk_bytes": 10**9,
            "disk_free_bytes": next(free_gigabytes) * 10**9,
        }
        route.fulfill(json=cluster)

    page = look(server.url, "producers", clock="2026-01-01")
    page.route("**/api/v3/clusters", fill_disk)
    page.get_by_role("link", name="Overview").click()
    expect(page.get_by_text("1 of 1")).to_be_visible()
    page.clock.fast_forward("02:00")
    expect(banners(page).first).to_contain_text(
        "has 90.0 GB free and will be full in about"
    )
    page.unroute_all(behavior="ignoreErrors")
