"""The Python client for Andy X, a distributed streaming platform.

    async with andyx.connect("127.0.0.1:6540") as client:
        async with client.producer("orders") as producer:
            sent = await producer.send(b"hello", key=b"k-1")
        async with client.subscribe("orders", "billing", start="earliest") as consumer:
            async for message in consumer:
                print(message.payload)
                consumer.acknowledge(message)

`connect` returns a `Client`, which creates producers and consumers and provides the administration
API. `andyx.blocking` offers the same API without asyncio.
"""

from .admin import Admin, Scopes, Users
from .batch import partition_of
from .carrier import HeaderCarrier
from .client import Client, connect
from .connection import Slowed
from .consumer import Consumer, ConsumerStats
from .dead_letters import DeadLetter, DeadLetterId, DeadLetters
from .errors import (
    AlreadyExists,
    Busy,
    Closed,
    ConditionFailed,
    Error,
    MaybeStored,
    NotFound,
    NotStored,
    Unauthorized,
    Unavailable,
)
from .inbox import MessageBatch
from .infos import (
    ClusterNode,
    ClusterStatus,
    ConsumerInfo,
    Grant,
    NodeStatus,
    OffsetInfo,
    OffsetRange,
    PartitionInfo,
    ProducerInfo,
    ReadResult,
    RetentionPolicy,
    ScopeInfo,
    Setting,
    StopAdvice,
    SubscriptionInfo,
    SubscriptionPartitionInfo,
    TopicInfo,
    UserChange,
    UserInfo,
)
from .job import Job, Reject, Retry
from .key_writes import KeyWrite, KeyWritten
from .keys import KeyEntry, Keys, KeyWatch
from .out_batch import BatchOutcome, Sent
from .outputs import Output
from .producer import Producer, ProducerStats
from .tls import Tls
from .values import (
    NULL,
    Acks,
    AnswerKind,
    Compression,
    Delivered,
    Message,
    OutMessage,
    ProducerInstance,
    Start,
    SubscriptionMode,
    SubscriptionType,
)
from .version import __version__ as __version__

__all__ = [
    "NULL",
    "Acks",
    "Admin",
    "AlreadyExists",
    "AnswerKind",
    "BatchOutcome",
    "Busy",
    "Client",
    "Closed",
    "ClusterNode",
    "ClusterStatus",
    "Compression",
    "ConditionFailed",
    "Consumer",
    "ConsumerInfo",
    "ConsumerStats",
    "DeadLetter",
    "DeadLetterId",
    "DeadLetters",
    "Delivered",
    "Error",
    "Grant",
    "HeaderCarrier",
    "Job",
    "KeyEntry",
    "KeyWatch",
    "KeyWrite",
    "KeyWritten",
    "Keys",
    "MaybeStored",
    "Message",
    "MessageBatch",
    "NodeStatus",
    "NotFound",
    "NotStored",
    "OffsetInfo",
    "OffsetRange",
    "OutMessage",
    "Output",
    "PartitionInfo",
    "Producer",
    "ProducerInfo",
    "ProducerInstance",
    "ProducerStats",
    "ReadResult",
    "Reject",
    "RetentionPolicy",
    "Retry",
    "ScopeInfo",
    "Scopes",
    "Sent",
    "Setting",
    "Slowed",
    "Start",
    "StopAdvice",
    "SubscriptionInfo",
    "SubscriptionMode",
    "SubscriptionPartitionInfo",
    "SubscriptionType",
    "Tls",
    "TopicInfo",
    "Unauthorized",
    "Unavailable",
    "UserChange",
    "UserInfo",
    "Users",
    "connect",
    "partition_of",
]
