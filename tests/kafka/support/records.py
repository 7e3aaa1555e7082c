"""Builds the raw requests that write and read records, and unpacks their responses."""

import uuid
from collections.abc import Callable, Mapping
from typing import Any

from kafka.protocol.admin import DeleteRecordsRequest
from kafka.protocol.consumer import FetchRequest, ListOffsetsRequest
from kafka.protocol.metadata import MetadataRequest
from kafka.protocol.producer import InitProducerIdRequest, ProduceRequest

from support.nodes import Cluster, Node
from support.raw import records_of
from support.waiting import wait_for_response

# The highest versions that identify topics by name.
PRODUCE_VERSION = 12
FETCH_VERSION = 12
LATEST, EARLIEST, MAX_TIMESTAMP = -1, -2, -3
MEGABYTE = 1 << 20

Topic = str | uuid.UUID


def produce_request(topic: Topic, batches: Mapping[int, bytes], acks: int = -1, **fields: Any) -> Any:
    data = ProduceRequest.TopicProduceData
    name: dict[str, Any] = {"name": topic} if isinstance(topic, str) else {"topic_id": topic}
    partitions = [data.PartitionProduceData(index=index, records=batch) for index, batch in batches.items()]
    fields = {"transactional_id": None, "timeout_ms": 30_000, **fields}
    return ProduceRequest(acks=acks, topic_data=[data(partition_data=partitions, **name)], **fields)


def produced(response: Any) -> list[Any]:
    """Returns the results of all partitions in a Produce response."""
    return [partition for topic in response.responses for partition in topic.partition_responses]


def produce(node: Node, topic: Topic, batch: bytes, partition: int = 0, **fields: Any) -> Any:
    """Sends one batch on a new connection, and returns its result."""
    version = PRODUCE_VERSION if isinstance(topic, str) else PRODUCE_VERSION + 1
    return produced(node.request(produce_request(topic, {partition: batch}, **fields), version))[0]


def fetch_request(
    topic: Topic, offsets: Mapping[int, int], *, partition_max_bytes: int = MEGABYTE, epoch: int = -1, **fields: Any
) -> Any:
    wanted = FetchRequest.FetchTopic
    name: dict[str, Any] = {"topic": topic} if isinstance(topic, str) else {"topic_id": topic}
    partitions = [
        wanted.FetchPartition(
            partition=index, fetch_offset=offset, partition_max_bytes=partition_max_bytes, current_leader_epoch=epoch
        )
        for index, offset in offsets.items()
    ]
    fields = {"max_wait_ms": 0, "min_bytes": 1, "max_bytes": 50 * MEGABYTE, **fields}
    return FetchRequest(topics=[wanted(partitions=partitions, **name)], **fields)


def fetched(response: Any) -> list[Any]:
    """Returns the results of all partitions in a Fetch response."""
    return [partition for topic in response.responses for partition in topic.partitions]


def fetch(node: Node, topic: Topic, offset: int = 0, partition: int = 0, **fields: Any) -> Any:
    """Fetches one partition on a new connection, and returns its result."""
    version = FETCH_VERSION if isinstance(topic, str) else FETCH_VERSION + 1
    return fetched(node.request(fetch_request(topic, {partition: offset}, **fields), version))[0]


def values_of(result: Any) -> list[bytes | None]:
    """Returns the values in the result of a fetch, which must have succeeded."""
    assert result.error_code == 0
    return [record.value for record in records_of(result.records)]


def list_offset(node: Node, topic: str, timestamp: int, partition: int = 0, epoch: int = -1, **fields: Any) -> Any:
    wanted = ListOffsetsRequest.ListOffsetsTopic
    partitions = [
        wanted.ListOffsetsPartition(partition_index=partition, timestamp=timestamp, current_leader_epoch=epoch)
    ]
    request = ListOffsetsRequest(replica_id=-1, topics=[wanted(name=topic, partitions=partitions)], **fields)
    return node.request(request, 11).topics[0].partitions[0]


def delete_request(topic: str, offset: int, timeout_ms: int) -> Any:
    wanted = DeleteRecordsRequest.DeleteRecordsTopic
    partitions = [wanted.DeleteRecordsPartition(partition_index=0, offset=offset)]
    return DeleteRecordsRequest(topics=[wanted(name=topic, partitions=partitions)], timeout_ms=timeout_ms)


def delete_records(node: Node, topic: str, offset: int, timeout_ms: int = 30_000) -> Any:
    return node.request(delete_request(topic, offset, timeout_ms), 2).topics[0].partitions[0]


def new_producer(node: Node) -> dict[str, Any]:
    """Returns the arguments of record_batch() for a new idempotent producer."""
    response = node.request(InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=0), 5)
    assert response.error_code == 0
    return {"producer_id": response.producer_id, "producer_epoch": response.producer_epoch}


def topic_metadata(node: Node, topic: str) -> Any:
    request = MetadataRequest(
        topics=[MetadataRequest.MetadataRequestTopic(name=topic)], allow_auto_topic_creation=False
    )
    return node.request(request, 12).topics[0]


def on_main(cluster: Cluster, topic: str, send: Callable[[Node], Any]) -> Any:
    """Calls `send` with the main of partition 0 until its result has no error, as a client would."""
    return wait_for_response(lambda: send(cluster.main_of(topic)), f"the main of {topic} to serve the request")
