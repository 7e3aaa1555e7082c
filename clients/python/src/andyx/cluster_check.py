"""Checks whether an address belongs to the cluster that a client has connected to."""

from __future__ import annotations

import dataclasses

from .cluster_clock import ClusterClock
from .connection import Address, Connection, connect
from .errors import Error, closed, error


async def compare_cluster(connected: Connection, address: Address) -> Error | None:
    """Returns ``wrong_cluster`` if ``address`` reports another cluster than ``connected``.

    It makes one handshake, without credentials. An address that does not respond is not an error.
    """
    options = dataclasses.replace(
        connected.options, cluster_id="", credentials=None, clock=ClusterClock(), front_door=False
    )
    try:
        other = await connect(address, options)
    except Error:
        return None
    other.abort(closed("connection"))
    ours, theirs = connected.hello.cluster_id, other.hello.cluster_id
    if theirs in ("", ours):
        return None
    return error(
        "wrong_cluster",
        f"the server addresses belong to different clusters: {connected.address} is in cluster "
        f"{ours}, but {address} is in cluster {theirs}",
        remedy="Remove the addresses that do not belong to your cluster. If these nodes should "
        "form one cluster, check their --join options and their logs.",
    )
