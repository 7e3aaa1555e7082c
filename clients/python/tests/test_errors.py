"""Error codes, their exception classes and their remedies."""

import pickle
import re

import pytest
from conftest import REPOSITORY

import andyx
from andyx.blocked_codes import BLOCKED_CODES
from andyx.error_codes import ERROR_CODES
from andyx.errors import closed, error, name_of, send_error


def test_blocked_codes_match_the_servers_table():
    header = (REPOSITORY / "protocol/base/blocked_reason.h").read_text()
    assert dict(re.findall(r'\{"([^"]*)",\s*"(\w+)",', header)) == BLOCKED_CODES


@pytest.mark.parametrize(
    ("code", "kind"),
    [
        ("unknown_topic", andyx.NotFound),
        ("topic_exists", andyx.AlreadyExists),
        ("unauthorized", andyx.Unauthorized),
        ("subscription_busy", andyx.Busy),
        ("unreachable", andyx.Unavailable),
        ("stale_attach", andyx.Closed),
        ("disk_full", andyx.Error),
    ],
)
def test_each_error_has_a_class_for_except(code, kind):
    made = error(code, "why")
    assert type(made) is kind
    assert str(made) == f"{code}: why. {ERROR_CODES[code].remedy}"


def test_errors_of_messages_say_whether_they_are_stored():
    cause = error("timed_out", "late")
    assert isinstance(send_error(cause, "maybe_stored"), andyx.MaybeStored)
    made = send_error(cause, "not_stored")
    assert isinstance(made, andyx.NotStored) and made.code == "timed_out"
    assert made.__cause__ is cause


def test_errors_survive_pickling():
    made = send_error(error("overloaded", "full", retry_after_ms=5), "not_stored")
    again = pickle.loads(pickle.dumps(made))
    assert type(again) is andyx.NotStored and vars(again) == vars(made)


def test_an_unknown_code_is_an_internal_error():
    assert name_of(60_000) == "internal"
    assert closed("client").code == "shutting_down"


def test_remedies_are_for_users_not_for_authors_of_clients():
    for code, known in ERROR_CODES.items():
        from_server = error(code, "", remedy=known.remedy)
        outcomes = [send_error(from_server, stored) for stored in ("maybe_stored", "not_stored")]
        for made in (from_server, *outcomes):
            assert made.remedy and not re.search("sequence|--[a-z]|andyx-cli", made.remedy)
    maybe, never = (
        send_error(error("timed_out", ""), one) for one in ("maybe_stored", "not_stored")
    )
    assert maybe.remedy != never.remedy
    assert send_error(maybe, "maybe_stored").remedy == maybe.remedy
    assert send_error(closed("producer"), "not_stored").remedy == closed("producer").remedy


@pytest.mark.parametrize("code", ["timed_out", "unauthorized"])
def test_a_specific_remedy_from_the_server_is_shown(code):
    from_server = error(code, "why", remedy="Do this.")
    assert str(from_server).endswith("Do this.")
    assert send_error(from_server, "maybe_stored").remedy == "Do this."


@pytest.mark.parametrize("address", ["http://localhost:8540", "https://[::1]", "andyx://host:6540"])
def test_a_url_is_rejected_as_a_url(address):
    with pytest.raises(andyx.Error, match=r"bad_argument: .* URL"):
        andyx.connect(address)
