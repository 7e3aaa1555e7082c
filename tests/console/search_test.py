"""Searching the messages of a topic."""

import json
import urllib.parse

from conftest import AT, MARKUP, TOPIC, field, press
from playwright.sync_api import expect


def test_text_is_found_in_payloads_keys_and_headers(server, look, topic):
    messages = [
        {"key": "in payload", "payload": f"{'x' * 500} {MARKUP}"},
        {"key": f"in key {MARKUP}", "payload": "m"},
        {"key": "in header", "payload": "m", "headers": {"note": MARKUP}},
        {"key": "in upper case", "payload": MARKUP.upper()},
        {"key": "nowhere", "payload": "m"},
    ]
    server.ask("POST", f"{TOPIC}/{topic}/messages?format=json&partition=0", messages)
    page = look(server.url, f"{AT}/{topic}?from=oldest")
    keys = page.locator(".message .key")
    field(page, "Text").fill(MARKUP)
    page.keyboard.press("Enter")
    expect(keys).to_have_text([message["key"] for message in messages[:4]])
    expect(page.locator("mark")).to_have_text([MARKUP, MARKUP, MARKUP.upper()])
    expect(page.locator(".list-summary")).to_contain_text(
        "4 shown. Searched 5 messages, the whole range."
    )
    field(page, "Search in").select_option("headers")
    expect(keys).to_have_text(["in header"])
    field(page, "Search in").select_option("payloads")
    page.get_by_label("Match case").check()
    expect(keys).to_have_text(["in payload"])
    page.reload()
    expect(field(page, "Text")).to_have_value(MARKUP)
    expect(keys).to_have_text(["in payload"])
    expect(page.locator("main img")).to_have_count(0)


def test_json_fields_are_searched_within_a_time_range(server, look, topic):
    orders = [
        {
            "key": f"o{i}",
            "payload": json.dumps({"total": i, "to": {"city": f"c{i % 2}"}}),
        }
        for i in range(100)
    ]
    server.ask("POST", f"{TOPIC}/{topic}/messages?format=json&partition=1", orders)
    page = look(server.url, f"{AT}/{topic}?since=-2h", timezone_id="Asia/Tokyo")
    expect(field(page, "Time range").locator(":checked")).to_have_text("last 2h")
    keys = page.locator(".message .key")
    field(page, "JSON fields").fill(f"total {MARKUP}")
    press(page, "Show")
    expect(page.get_by_role("alert")).to_be_visible()
    expect(page.locator("main img")).to_have_count(0)
    field(page, "JSON fields").fill('total > 95 and to.city = "c1"')
    field(page, "Time range").select_option("last hour")
    expect(keys).to_have_text(["o99", "o97"])
    field(page, "Time range").select_option("custom")
    for label, parameter, time, expected in [
        ("Until", "until=2020-01-01T00:00:00Z", "2020-01-01T09:00", []),
        ("Until", "until=2100-01-01T00:00:00Z", "2100-01-01T09:00", ["o99", "o97"]),
        ("Since", "since=2099-01-01T00:00:00Z", "2099-01-01T09:00", []),
    ]:
        field(page, label).fill(time)
        press(page, "Show")
        assert parameter in urllib.parse.unquote(page.url)
        expect(page.locator(".list-summary")).to_contain_text("the whole range")
        expect(keys).to_have_text(expected)


def test_a_search_shows_its_progress_and_can_be_cancelled_and_continued(
    server, look, topic
):
    messages = [{"payload": f"needle {i}"} for i in range(40)]
    server.ask("POST", f"{TOPIC}/{topic}/messages?format=json&partition=0", messages)
    page = look(server.url, f"{AT}/{topic}")
    previews = page.locator(".message .preview")
    expect(previews).to_have_count(40)

    def stall_after_ten_messages(route):
        if "next=" not in route.request.url:
            route.continue_(url=route.request.url.replace("count=50", "count=10"))

    page.route("**/messages/search?*", stall_after_ten_messages)
    field(page, "Text").fill("needle")
    with page.expect_request("**/messages/search?*next=*"):
        press(page, "Show")
    expect(previews).to_have_count(10)
    expect(page.get_by_role("progressbar")).to_have_attribute("value", "0.25")
    with page.expect_event("requestfailed"):
        press(page, "Cancel")
    expect(page.locator(".list-summary")).to_contain_text("10 shown. Cancelled after")
    page.unroute_all(behavior="ignoreErrors")
    press(page, "Continue search")
    expect(previews).to_have_text([f"needle {i}" for i in reversed(range(40))])
