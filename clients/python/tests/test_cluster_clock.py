"""The time to which a client adds delays and TTLs."""

import pytest

from andyx.cluster_clock import ClusterClock, Reading

SECOND_US = 1_000_000


def at(wall_s, steady_s):
    return Reading(wall_s * SECOND_US, steady_s * SECOND_US)


@pytest.mark.parametrize(
    ("cluster_s", "sent", "received", "now", "expected_s"),
    [
        pytest.param(0, at(700, 5), at(700, 5), at(710, 15), 710, id="unconfirmed"),
        pytest.param(1000, at(1000, 5), at(1030, 35), at(1031, 36), 1031, id="slow response"),
        pytest.param(1000, at(700, 5), at(700, 5), at(710, 15), 1010, id="behind"),
        pytest.param(1000, at(1300, 5), at(1300, 5), at(1310, 15), 1010, id="ahead"),
        pytest.param(1000, at(700, 5), at(700, 5), at(1010, 15), 1010, id="corrected"),
        pytest.param(1000, at(1000, 5), at(1000, 5), at(1, 15), 1010, id="set back"),
        pytest.param(1000, at(700, 5), at(700, 5), at(4300, 6), 4600, id="suspended"),
    ],
)
def test_the_estimate_follows_the_cluster(cluster_s, sent, received, now, expected_s):
    clock = ClusterClock()
    clock.learn(cluster_s * SECOND_US, sent, received)
    assert clock.estimate(now) == expected_s * SECOND_US
