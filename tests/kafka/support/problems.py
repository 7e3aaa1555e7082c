"""Reads the list of problems by code, so that unrelated problems such as low_disk do not affect a test."""

from typing import Any

from support.aging import metrics
from support.nodes import Node
from support.waiting import PATIENCE_S, wait_for

PROBLEMS = "/api/v3/activities/problems"
STALL_LIMIT_S = 30


def with_code(listing: Any, code: str) -> list[Any]:
    """Selects problems from the list or from a description."""
    return [each for each in listing["problems"] if each["code"] == code]


def await_problem(node: Node, code: str, headers: dict[str, str] | None = None, **fields: Any) -> Any:
    """Waits for a problem that has this code and these fields, and returns it."""

    def find() -> Any:
        found = with_code(node.http("GET", PROBLEMS, headers=headers), code)
        return next((each for each in found if fields.items() <= each.items()), None)

    return wait_for(find, f"the problem {code} {fields}", STALL_LIMIT_S + PATIENCE_S, pause_s=0.5)


def await_cleared(node: Node, *codes: str) -> None:
    """Waits for a list without these codes, to which every node has contributed."""

    def is_cleared() -> bool:
        listing = node.http("GET", PROBLEMS)
        return not listing["silent_nodes"] and not any(with_code(listing, code) for code in codes)

    wait_for(is_cleared, f"the end of {codes}", pause_s=0.5)


def problem_gauge(node: Node, code: str, *labels: str) -> float:
    return sum(metrics(node, "andyx_problems", f'"{code}"', *labels))


def logged_levels(node: Node, code: str) -> list[str]:
    """Returns the levels of the log lines about a code. A problem begins with its severity, and ends with `info`."""
    return [line.split()[1] for line in node.log().splitlines() if f"problem={code}" in line.replace('"', "")]
