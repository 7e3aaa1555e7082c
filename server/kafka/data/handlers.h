// The handlers of the Kafka requests that write, read and locate records.
//
// Thread: the connection's loop. Each handler completes its exchange exactly once, possibly on
// another loop.
#pragma once

#include "kafka_messages_generated.h"
#include "server/kafka/exchange.h"

namespace andyx::server::kafka {

// Versions 3 to 13. ApiVersions must advertise 0 to 13, or older librdkafka stops compressing.
// Consecutive requests of a connection may be in flight together.
void produce(ExchangePtr exchange, wire::ProduceRequest request);

// Versions 4 to 18.
void fetch(ExchangePtr exchange, wire::FetchRequest request);

// Versions 1 to 11.
void list_offsets(ExchangePtr exchange, wire::ListOffsetsRequest request);

// Versions 2 to 4.
void offset_for_leader_epoch(ExchangePtr exchange, wire::OffsetForLeaderEpochRequest request);

// Versions 0 to 5.
void init_producer_id(ExchangePtr exchange, wire::InitProducerIdRequest request);

// Versions 0 to 2.
void delete_records(ExchangePtr exchange, wire::DeleteRecordsRequest request);

// Version 0.
void describe_producers(ExchangePtr exchange, wire::DescribeProducersRequest request);

// Versions 1 to 4.
void describe_log_dirs(ExchangePtr exchange, wire::DescribeLogDirsRequest request);

}  // namespace andyx::server::kafka
