"""The page of a node, with its disks."""

import shutil
import urllib.error

import pytest
from conftest import MARKUP, expect_to_fit
from harness.cluster import Cluster
from playwright.sync_api import expect


def test_each_disk_is_shown_and_a_missing_one_has_a_remedy(own_server, tmp_path, look):
    disk = tmp_path / MARKUP
    disk.mkdir()
    server = own_server("--disks", disk)
    page = look(server.url, "cluster")
    page.get_by_role("link", name="Node 1").click()
    states = page.locator("tbody .state")
    expect(page.locator("tbody td:first-child")).to_have_text([str(server.data), str(disk)])
    expect(states).to_have_text(["serving", "serving"])
    expect(page.locator(".down, .degraded, [role=alert]")).to_have_count(0)
    expect_to_fit(page)

    server.stop()
    expect(page.get_by_text("The state of the disks is unknown.")).to_be_visible()
    expect(page.locator(".state")).to_have_count(0)
    shutil.rmtree(disk)
    server.start()
    expect(states).to_have_class(["state", "state down"])
    expect(page.locator(".key-figures .state")).to_have_class("state degraded")
    problems = page.get_by_label("What needs attention").locator(".box")
    expect(problems.filter(has_text="is offline")).to_contain_text(
        "andyx-cli cluster disk add 1"
    )
    expect_to_fit(page)
    page.get_by_role("link", name="Overview").click()
    page.locator(".box", has_text="is offline").get_by_role("link", name="Details").click()
    expect(page.locator("h1")).to_contain_text("Node 1")

    server.ask("PUT", "/clusters/nodes/1", {"draining": True})
    expect(problems.filter(has_text="Node 1")).to_have_count(2)
    page.get_by_role("link", name="Cluster", exact=True).click()
    problems.filter(has_text="is drained").get_by_role("link", name="Details").click()
    expect(page.locator("h1")).to_contain_text("Node 1")


def test_another_node_is_shown_until_it_is_offline(tmp_path, look):
    cluster = Cluster(tmp_path, failover=True)
    try:
        page = look(cluster.nodes[0].url, "cluster/3")
        expect(page.locator("tbody td:first-child")).to_have_text([str(cluster.nodes[2].data)])
        cluster.kill(3)
        expect(page.get_by_text("The node is offline, so the state of its disks is unknown.")).to_be_visible()
        expect(page.locator(".state")).to_have_text(["offline"])
    finally:
        cluster.close()


def test_an_unknown_node_leads_back_to_the_list(server, look):
    with pytest.raises(urllib.error.HTTPError, match="404"):
        server.ask("GET", "/clusters/nodes/7")
    page = look(server.url, "cluster/7")
    page.get_by_role("link", name="list of nodes").click()
    expect(page.locator("h1")).to_have_text("Cluster")
