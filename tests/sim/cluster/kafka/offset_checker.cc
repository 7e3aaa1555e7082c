#include "tests/sim/cluster/kafka/offset_checker.h"

#include <algorithm>
#include <cassert>

#include "tests/sim/cluster/runtime/history.h"

namespace andyx::simulation::kafka {

void KnownOffsets::note_committed(std::int64_t end) { committed = std::max(committed, end); }

std::map<TopicPartition, KnownOffsets>& known_offsets() {
  static std::map<TopicPartition, KnownOffsets> offsets;
  return offsets;
}

void OffsetChecker::sent(const api::ListOffsetsRequest& request) {
  InFlight& asked = in_flight_.emplace_back(InFlight{});
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions) {
      // Other lookups have no lower bound here, so a client that sends them needs another check.
      assert(partition.timestamp == -1 && request.isolation_level == 0);
      const TopicPartition key(topic.name, partition.partition_index);
      asked.committed[key] = known_offsets()[key].committed;
    }
  }
}

// An incremental fetch omits the offsets that have not changed. A session outlives its connection,
// and is remembered until the run ends.
OffsetChecker::Offsets& OffsetChecker::offsets_of_session(std::int32_t id) const {
  static std::map<std::pair<std::string, std::int32_t>, Offsets> sessions;
  return sessions[{host_, id}];
}

void OffsetChecker::sent(const api::FetchRequest& request) {
  InFlight& asked = in_flight_.emplace_back(InFlight{});
  if (request.session_id != 0) asked.fetched_from = offsets_of_session(request.session_id);
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions)
      asked.fetched_from[{topic.topic, partition.partition}] = partition.fetch_offset;
  }
  for (const auto& [key, offset] : asked.fetched_from)
    asked.committed[key] = known_offsets()[key].committed;
}

void OffsetChecker::sent(const api::DeleteRecordsRequest& request) {
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions) {
      KnownOffsets& known = known_offsets()[{topic.name, partition.partition_index}];
      known.deleted_below = std::max(known.deleted_below, partition.offset);
    }
  }
}

OffsetChecker::InFlight OffsetChecker::take_oldest() {
  assert(!in_flight_.empty());
  InFlight oldest = std::move(in_flight_.front());
  in_flight_.pop_front();
  return oldest;
}

void OffsetChecker::received(const api::ListOffsetsResponse& response) {
  const InFlight asked = take_oldest();
  count("checked.kafka-list-offsets");
  for (const auto& topic : response.topics) {
    for (const auto& partition : topic.partitions) {
      if (partition.error_code != Code::kNone) continue;
      const TopicPartition key(topic.name, partition.partition_index);
      if (partition.offset < asked.committed.at(key)) {
        violation("kafka-stale-end", "{} lists {} as the end of {}/{} after {} was committed",
                  host_, partition.offset, key.first, key.second, asked.committed.at(key));
      }
      known_offsets()[key].note_committed(partition.offset);
    }
  }
}

// The high watermark of a successful fetch can lag, as it does on every follower. A consumer does
// not take its position from it.
void OffsetChecker::received(const api::FetchResponse& response) {
  const InFlight asked = take_oldest();
  count("checked.kafka-fetches");
  if (response.session_id != 0) offsets_of_session(response.session_id) = asked.fetched_from;
  for (const auto& topic : response.responses) {
    for (const auto& partition : topic.partitions) {
      const TopicPartition key(topic.topic, partition.partition_index);
      KnownOffsets& known = known_offsets()[key];
      const std::int64_t from = asked.fetched_from.at(key), committed = asked.committed.at(key);
      if (partition.error_code == Code::kOffsetOutOfRange && from >= known.deleted_below &&
          from <= committed) {
        violation("kafka-out-of-range",
                  "{} rejects a Fetch of {}/{} from {} as out of range after {} was committed",
                  host_, key.first, key.second, from, committed);
      }
      if (partition.error_code != Code::kNone) continue;
      if (partition.log_start_offset > known.deleted_below) {
        violation("kafka-wrong-start", "{} reports that {}/{} starts at {} instead of {}", host_,
                  key.first, key.second, partition.log_start_offset, known.deleted_below);
      }
      if (partition.high_watermark < committed) count("kafka.lagging-high-watermarks");
      known.note_committed(partition.high_watermark);
    }
  }
}

}  // namespace andyx::simulation::kafka
