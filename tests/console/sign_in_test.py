"""Signing in and out, and what a user with few permissions can do."""

import json
import re

from conftest import MARKUP, dialog, field, press, sign_in, submit
from playwright.sync_api import expect


def test_the_sign_in_page_opens_without_an_error_and_leads_to_the_requested_page(
    secured, look
):
    page = look(secured.url, "cluster")
    expect(page.locator("h1")).to_have_text("Sign in")
    expect(page.get_by_role("alert")).to_have_count(0)
    sign_in(page, MARKUP, "wrong")
    expect(page.get_by_role("alert")).to_be_visible()
    sign_in(page, "root")
    expect(page.locator("h1")).to_have_text("Cluster")
    page.reload()
    expect(page.get_by_role("row", name="Node 1")).to_be_visible()
    press(page, "Sign out")
    expect(page.locator("h1")).to_have_text("Sign in")
    expect(page.get_by_role("alert")).to_have_count(0)
    assert page.evaluate("sessionStorage.length") == 0


def test_a_token_signs_in(secured, look):
    token = json.loads(secured.cli("-o", "json", "token", "create", "*", "--monitor"))
    page = look(secured.url)
    page.get_by_label("Token").fill(f" {token['secret']} ")
    press(page, "Sign in")
    expect(page.get_by_role("link", name="1 of 1 node online")).to_be_visible()


def test_buttons_that_the_permissions_do_not_allow_are_disabled(secured, look):
    secured.cli("topic", "create", "sales/orders/web/placed")
    secured.cli("topic", "create", "sales/returns/web/placed")
    secured.cli("topic", "create", "secret")
    secured.create_user("clerk", "--consume=sales", "--admin=sales/returns")
    page = look(secured.url, "topics")
    sign_in(page, "clerk")
    expect(page.locator("tbody tr")).to_have_count(2)
    for address, name, resource in [
        ("cluster", "Drain", "the cluster"),
        ("cluster", "Pause balancing", "the cluster"),
        ("levels", "New tenant", "the cluster"),
        ("levels/sales/orders", "New token", "sales/orders"),
        ("levels/sales/orders", "Change", "sales/orders"),
        ("acls?namespace=sales/orders/web", "New ACL", "sales/orders/web"),
    ]:
        page.goto(f"{secured.url}/#/{address}")
        button = page.get_by_role("button", name=name, exact=True).first
        expect(button).to_be_disabled()
        expect(button).to_have_attribute(
            "title", re.compile(f"admin permission on {resource}\\.")
        )
    page.goto(f"{secured.url}/#/levels/sales/returns")
    press(page, "New token")
    dialog(page).get_by_role("button", name="Create").click()
    expect(page.get_by_role("status")).to_contain_text("Copy this token")


def test_the_page_and_its_dialog_stay_open_when_the_session_ends(secured, look):
    secured.create_user("leaver", "--admin=*")
    page = look(secured.url, "levels")
    sign_in(page, "leaver")
    press(page, "New tenant")
    field(page, "Name").fill("typed-before")
    secured.cli("user", "delete", "leaver")
    press(page, "Create")
    expect(dialog(page).last).to_contain_text("Your session has ended")
    expect(page.locator("h1")).to_have_text("Settings and tokens")
    expect(field(page, "User")).to_be_focused()
    sign_in(page, "root")
    expect(dialog(page)).to_have_count(1)
    submit(page, "Create")
    expect(page.get_by_role("link", name="typed-before")).to_be_visible()
    expect(page.get_by_role("alert")).to_have_count(0)
