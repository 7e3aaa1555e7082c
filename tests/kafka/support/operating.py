"""Single requests of the tools that operate a cluster. Each returns Kafka's error code unless it describes."""

import hashlib
from typing import Any

from kafka.protocol import admin
from kafka.protocol.sasl import SaslAuthenticateRequest, SaslHandshakeRequest

from support.nodes import Node
from support.raw import Connection

TOPIC, BROKER = 2, 4

Server = Node | Connection


def log_in(node: Node, user: str, password: str) -> Connection:
    connection = node.connect()
    assert connection.request(SaslHandshakeRequest(mechanism="PLAIN"), 1).error_code == 0
    assert connection.request(SaslAuthenticateRequest(auth_bytes=f"\0{user}\0{password}".encode()), 2).error_code == 0
    return connection


def configure(server: Server, name: str, values: dict[str, Any], kind: int = TOPIC) -> int:
    """None deletes a value."""
    resource = admin.IncrementalAlterConfigsRequest.AlterConfigsResource
    edits = [resource.AlterableConfig(name=k, config_operation=int(v is None), value=str(v)) for k, v in values.items()]
    resources = [resource(resource_type=kind, resource_name=name, configs=edits)]
    return int(server.request(admin.IncrementalAlterConfigsRequest(resources=resources), 1).responses[0].error_code)


def configs(server: Server, name: str, kind: int = TOPIC) -> dict[str, str]:
    wanted = admin.DescribeConfigsRequest.DescribeConfigsResource(resource_type=kind, resource_name=name)
    [result] = server.request(admin.DescribeConfigsRequest(resources=[wanted]), 4).results
    return {config.name: config.value for config in result.configs}


def reassign(server: Server, topic: str, replicas: list[int] | None, partition: int = 0) -> int:
    kind = admin.AlterPartitionReassignmentsRequest.ReassignableTopic
    wanted = kind(name=topic, partitions=[kind.ReassignablePartition(partition_index=partition, replicas=replicas)])
    response = server.request(admin.AlterPartitionReassignmentsRequest(topics=[wanted]), 0)
    return int(response.error_code or response.responses[0].partitions[0].error_code)


def reassignments(server: Server) -> list[tuple[list[int], list[int]]]:
    """Returns the replicas that are being added and removed."""
    topics = server.request(admin.ListPartitionReassignmentsRequest(topics=None), 0).topics
    return [(each.adding_replicas, each.removing_replicas) for topic in topics for each in topic.partitions]


def set_password(server: Server, user: str, password: str | None, bits: int = 256) -> int:
    """None deletes the credential."""
    kind, salt = admin.AlterUserScramCredentialsRequest, b"sixteen bytes..."
    if password is None:
        request = kind(deletions=[kind.ScramCredentialDeletion(name=user, mechanism=bits // 256)], upsertions=[])
    else:
        change = kind.ScramCredentialUpsertion(name=user, mechanism=bits // 256, iterations=4_096, salt=salt)
        change.salted_password = hashlib.pbkdf2_hmac(f"sha{bits}", password.encode(), salt, 4_096)
        request = kind(deletions=[], upsertions=[change])
    return int(server.request(request, 0).results[0].error_code)


def mechanisms(server: Server) -> dict[str, list[int]]:
    results = server.request(admin.DescribeUserScramCredentialsRequest(users=None), 0).results
    return {each.user: [256 * info.mechanism for info in each.credential_infos] for each in results}


def set_quota(server: Server, entity: dict[str, str | None], value: float | None, key: str = "producer_byte_rate") -> int:
    kind = admin.AlterClientQuotasRequest.EntryData
    entry = kind(
        entity=[kind.EntityData(entity_type=part, entity_name=name) for part, name in entity.items()],
        ops=[kind.OpData(key=key, value=float(value or 0), remove=value is None)],
    )
    return int(server.request(admin.AlterClientQuotasRequest(entries=[entry]), 1).entries[0].error_code)


def quotas(server: Server) -> dict[tuple[str | None, ...], float]:
    entries = server.request(admin.DescribeClientQuotasRequest(components=[], strict=False), 1).entries
    return {tuple(part.entity_name for part in each.entity): each.values[0].value for each in entries}
