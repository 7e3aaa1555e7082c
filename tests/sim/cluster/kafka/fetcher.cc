#include "tests/sim/cluster/kafka/fetcher.h"

#include <set>

namespace andyx::simulation::kafka {

namespace {

// A listed producer's batches are aborted from the listed offset up to its next abort marker.
Fetched visible_records(const api::FetchResponse::PartitionData& data, std::int64_t offset) {
  Fetched fetched{offset, offset, {}, data.log_start_offset, data.high_watermark};
  std::span<const api::FetchResponse::AbortedTransaction> listed;
  if (data.aborted_transactions) listed = *data.aborted_transactions;
  std::set<std::int64_t> aborted;
  for (const DecodedBatch& decoded : decode_batches(data.records.at(0))) {
    if (decoded.end_offset <= fetched.next || decoded.end_offset > data.high_watermark) {
      violation("kafka-bad-response", "a batch ends at {}, which is not between {} and {}",
                decoded.end_offset, fetched.next, data.high_watermark);
    }
    fetched.next = decoded.end_offset;
    for (; !listed.empty() && listed[0].first_offset < fetched.next; listed = listed.subspan(1))
      aborted.insert(listed[0].producer_id);
    if (decoded.is_abort_marker) aborted.erase(decoded.fields.producer_id);
    if (decoded.fields.has(batch::KafkaFields::kTransactional) &&
        aborted.contains(decoded.fields.producer_id))
      continue;
    for (const Record& record : decoded.records) {
      if (record.offset >= offset) fetched.records.push_back(record);
    }
  }
  return fetched;
}

}  // namespace

// It stays with a follower until that fails, and names the partition only if its offset has
// changed.
Reply<api::FetchRequest> Fetcher::call_nearby(api::FetchRequest request) {
  if (session_id_ == 0 && !follower_) rack_ = client_.any_broker();
  request.rack_id = rack_.host;
  request.session_id = session_id_;
  request.session_epoch = session_epoch_ = session_id_ == 0 ? 0 : session_epoch_ + 1;
  const std::int64_t offset = request.topics[0].partitions[0].fetch_offset;
  if (std::exchange(session_offset_, offset) == offset && session_id_ != 0) request.topics.clear();
  if (follower_) follower_->send(request, 12);
  auto reply = follower_ ? follower_->receive<api::FetchRequest>(client_.timeout_ms() * kMs)
                         : leader_.call(request, 12);
  session_id_ = reply.ok() ? reply.session_id : 0;
  if (!reply.ok()) {
    follower_.reset();
  } else if (!reply.responses.empty() &&
             reply.responses[0].partitions.at(0).preferred_read_replica >= 0) {
    if (follower_)
      follower_.reset();
    else
      follower_.emplace(client_.loop(), rack_);
    session_id_ = 0;
  } else if (follower_) {
    count("checked.kafka-follower-fetches");
  }
  return reply;
}

std::optional<Fetched> Fetcher::try_fetch(std::int64_t offset) {
  if (leader_.connect() == nullptr) return std::nullopt;
  api::FetchRequest request{.max_wait_ms = options_.max_wait_ms,
                            .min_bytes = 1,
                            .isolation_level = static_cast<std::int8_t>(options_.read_committed)};
  request.topics.push_back({.topic = leader_.name()});
  request.topics[0].partitions.push_back(
      {.partition = leader_.partition(),
       .current_leader_epoch = leader_.leader_epoch(),
       .fetch_offset = offset,
       .partition_max_bytes = client_.rng().one_in(4) ? 500 : 1 << 20});
  const auto reply = options_.is_nearby ? call_nearby(request)
                                        : leader_.call(request, options_.sends_epoch ? 12 : 8);
  if (options_.is_nearby && reply.ok() && reply.responses.empty()) return Fetched{offset, offset};
  if (reply.ok()) return visible_records(reply.responses.at(0).partitions.at(0), offset);
  expect(fmt::format("Fetch of {}/{} from {}", leader_.name(), leader_.partition(), offset),
         reply.error, {Code::kFetchSessionIdNotFound});
  return std::nullopt;
}

Fetched Fetcher::fetch(std::int64_t offset) {
  for (;;) {
    if (auto fetched = try_fetch(offset)) return std::move(*fetched);
  }
}

std::int64_t Fetcher::high_watermark() {
  api::ListOffsetsRequest request{.replica_id = -1};
  request.topics.push_back(
      {leader_.name(), {{.partition_index = leader_.partition(), .timestamp = -1}}});
  return leader_.retry(request, 7).topics.at(0).partitions.at(0).offset;
}

}  // namespace andyx::simulation::kafka
