// Fetch: polls the partitions, selects the batches that fit into the response, and converts those
// of native producers.
#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <memory_resource>
#include <span>
#include <utility>
#include <vector>

#include "server/api/long_poll.h"
#include "server/base/log.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/batch/views.h"
#include "server/core/partition/aborted_transactions.h"
#include "server/kafka/data/current_leader.h"
#include "server/kafka/data/fetch_selection.h"
#include "server/kafka/data/fetch_session_cache.h"
#include "server/kafka/data/handlers.h"
#include "server/kafka/data/offsets_topic.h"
#include "server/kafka/data/requested_topic.h"

namespace andyx::server::kafka {
namespace {

using FetchedPartition = wire::FetchResponse::PartitionData;

constexpr std::int16_t kFetchStorageErrorVersion = 6;
// With this replica id, a client such as kafka-replica-verification reads the replica that it asks.
constexpr std::int32_t kDebuggingConsumerId = -2;
// The topic __consumer_offsets does not wake a poll, so it is read at this interval.
constexpr std::uint32_t kOffsetsTopicWaitMs = 500;
// A response that needs more than this converted is built on the read pool.
constexpr std::size_t kMaxConvertedBytesOnLoop = 64 * limits::kKiB;

std::size_t byte_limit(std::int32_t bytes) { return static_cast<std::size_t>(std::max(bytes, 0)); }

// The offset at which a connection was last redirected, by topic and partition. If the client
// returns with that offset, the follower could not serve it, so the main does.
using LastRedirects = std::map<std::pair<TopicId, std::int32_t>, std::int64_t>;

// One request. It is used on the connection's loop, except for convert_and_respond().
class FetchCall : public std::enable_shared_from_this<FetchCall> {
 public:
  FetchCall(ExchangePtr exchange, wire::FetchRequest request, FetchSessionCache::Borrowed borrowed)
      : exchange_(std::move(exchange)),
        request_(std::move(request)),
        cache_(exchange_->fetch_sessions()),
        borrowed_(std::move(borrowed)) {}
  ~FetchCall() { cache_->give_back({.id = borrowed_.id, .session = nullptr}); }

  void start();

 private:
  using Entry = FetchSession::Entry;
  struct Part {  // corresponds to an active partition of the session
    Entry* entry = nullptr;
    TopicId topic = 0;  // 0 if it is not an ordinary topic that the client may read
    FetchedPartition result;
    batch::Runs batches;  // until they are converted to `result.records`

    bool has_records() const { return !batches.empty() || !result.records.empty(); }
  };

  bool reads_offsets_topic(const Entry& entry) const {
    return is_offsets_topic(exchange_->loop().image(), exchange_->name_space(), entry.topic->name,
                            entry.topic->id);
  }
  Part& add_part(Entry& entry);
  void start_poll();
  void add_active(LongPoll& poll);
  void add_to_poll(LongPoll& poll, std::size_t first, std::size_t end);
  NodeId closest_follower(const Part& part, const PartitionRecord& record) const;
  void finish(PollResult polled);
  void set_error(FetchedPartition& result, const Error& error) const;
  void name_new_leader(Part& part);
  void update_session(bool is_full);
  void convert_and_respond();

  ExchangePtr exchange_;
  const wire::FetchRequest request_;
  std::shared_ptr<FetchSessionCache> cache_;
  FetchSessionCache::Borrowed borrowed_;
  std::pmr::monotonic_buffer_resource arena_;
  std::pmr::deque<Part> parts_{&arena_};
  std::size_t turn_size_ = FetchSession::kAll;  // limits the parts
  std::size_t added_parts_ = 0;
  std::vector<Part*> polled_parts_;  // in the order of the poll
  std::uint32_t max_wait_ms_ = 0;
  wire::FetchResponse response_;
  MemoryCharge memory_;
  std::size_t converted_bytes_ = 0;
};

FetchCall::Part& FetchCall::add_part(Entry& entry) {
  Part& part = parts_.emplace_back();
  part.entry = &entry;
  part.result.partition_index = entry.wanted.partition;
  part.result.high_watermark = -1;
  if (isolation_of(request_.isolation_level) != Isolation::kReadCommitted)
    part.result.aborted_transactions.reset();
  return part;
}

void FetchCall::start() {
  FetchSession& session = *borrowed_.session;
  max_wait_ms_ =
      session.empty() ? 0 : static_cast<std::uint32_t>(std::max(request_.max_wait_ms, 0));
  // A node that is cut off does not learn that its partitions have changed.
  if (borrowed_.id != 0 && !holds_lease(exchange_->loop()))
    session.activate_all();
  else
    turn_size_ = session.start_turn(exchange_->loop().image().position,
                                    exchange_->loop().net_loop().now_ms());
  const auto pending = std::make_shared<OnLastRelease>(
      exchange_->loop(), [self = shared_from_this()] { self->start_poll(); });
  for (Entry* entry : session.active()) {
    if (parts_.size() == turn_size_) break;
    FetchedPartition& result = add_part(*entry).result;
    if (!reads_offsets_topic(*entry)) continue;
    max_wait_ms_ = std::min(max_wait_ms_, kOffsetsTopicWaitMs);
    const std::size_t max_bytes =
        std::min({byte_limit(entry->wanted.partition_max_bytes),
                  byte_limit(request_.max_bytes) / kGroupPartitions, 256 * limits::kKiB});
    read_offsets_topic(exchange_, entry->wanted.partition,
                       {static_cast<Offset>(entry->wanted.fetch_offset), max_bytes + 1},
                       [this, pending, &result](OffsetsBatch read) {
                         result.error_code = read.error;
                         result.log_start_offset = read.start;
                         result.high_watermark = result.last_stable_offset = read.end;
                         if (read.records.empty()) return;
                         exchange_->session()->usage().take_answer(0, read.records.size());
                         result.records = {std::move(read.records)};
                         max_wait_ms_ = 0;
                       });
  }
}

void FetchCall::start_poll() {
  if (exchange_->session() == nullptr) return;
  const auto poll =
      std::make_shared<LongPoll>(exchange_->loop(), isolation_of(request_.isolation_level));
  poll->reserve(parts_.size());
  polled_parts_.reserve(parts_.size());
  add_active(*poll);
  const auto has_failed = [](const Part& part) {
    return part.result.error_code != wire::ErrorCode::kNone;
  };
  if (borrowed_.id == 0 && std::ranges::all_of(parts_, has_failed)) max_wait_ms_ = 0;
  // The exchange keeps this callback, and thereby the poll, until it finishes or the client leaves.
  exchange_->on_closed([poll] { poll->cancel(); });
  poll->start({.min_bytes = byte_limit(request_.min_bytes),
               .max_bytes = byte_limit(request_.max_bytes),
               .max_wait_ms = max_wait_ms_,
               .rotates = borrowed_.id != 0,
               .is_partial = turn_size_ != FetchSession::kAll},
              [self = shared_from_this()](PollResult polled) { self->finish(std::move(polled)); });
}

// Adds the partitions that the poll does not have yet, and does so again when an idle one changes.
void FetchCall::add_active(LongPoll& poll) {
  FetchSession& session = *borrowed_.session;
  if (borrowed_.id != 0) {
    session.take_changes(
        [this, &loop = exchange_->loop().net_loop(), weak = poll.weak_from_this()] {
          loop.post([this, weak] {
            const auto waiting = weak.lock();
            if (!waiting || !waiting->is_waiting()) return;  // otherwise, it keeps this call alive
            add_active(*waiting);
            waiting->start_added();
          });
        });
  }
  while (parts_.size() < std::min(turn_size_, session.active().size()))
    add_part(*session.active()[parts_.size()]);
  while (added_parts_ < parts_.size()) {
    const std::size_t first = added_parts_;
    while (added_parts_ < parts_.size() &&
           parts_[added_parts_].entry->topic == parts_[first].entry->topic)
      ++added_parts_;
    if (!reads_offsets_topic(*parts_[first].entry)) add_to_poll(poll, first, added_parts_);
  }
}

// The parts belong to one topic.
void FetchCall::add_to_poll(LongPoll& poll, std::size_t first, std::size_t end) {
  const FetchSession::TopicKey& key = *parts_[first].entry->topic;
  const RequestedTopic topic = exchange_->version() >= kFetchTopicIdVersion
                                   ? RequestedTopic(*exchange_, key.id)
                                   : RequestedTopic(*exchange_, key.name);
  const auto admitted = topic.admit<Action::kFetch>();
  for (; first < end; ++first) {
    Part& part = parts_[first];
    const auto& wanted = part.entry->wanted;
    // A missing or forbidden topic does not end the wait, or its consumer would spin.
    if (!admitted) {
      part.result.error_code = admitted.error().code;
      continue;
    }
    part.topic = topic.topic()->id;
    part.result.error_code = topic.check_partition(wanted.partition, wanted.current_leader_epoch);
    if (part.result.error_code != wire::ErrorCode::kNone) {
      poll.end_wait();
      continue;
    }
    polled_parts_.push_back(&part);
    const auto index = static_cast<std::uint32_t>(wanted.partition);
    // A negative offset becomes one that is out of range.
    poll.add(*admitted, *topic.topic(),
             {.partition = index,
              .offset = static_cast<Offset>(wanted.fetch_offset),
              .max_bytes = byte_limit(wanted.partition_max_bytes),
              .epoch = main_epoch_of(wanted.current_leader_epoch),
              .follower = closest_follower(part, topic.topic()->partitions()[index]),
              .watcher = borrowed_.session->watch(*part.entry)});
  }
}

// Returns an in-sync follower in the client's zone, unless the main is there (KIP-392). For a
// debugging consumer, returns this node unless it is the main.
NodeId FetchCall::closest_follower(const Part& part, const PartitionRecord& record) const {
  const NodeId self = exchange_->loop().node().config.node_id;
  if (request_.replica_id == kDebuggingConsumerId ||
      request_.replica_state.replica_id == kDebuggingConsumerId)
    return record.main == self ? 0 : self;
  if (request_.rack_id.empty()) return 0;
  const Image& image = exchange_->loop().image();
  const LastRedirects& redirects = exchange_->state<LastRedirects>();
  if (const auto last = redirects.find({part.topic, part.result.partition_index});
      last != redirects.end() && last->second == part.entry->wanted.fetch_offset &&
      record.main == self)
    return 0;
  NodeId closest = 0;
  for (const NodeId id : record.in_sync) {
    if (find_listener(image, id, exchange_->listener()) == nullptr ||
        image.find_node(id)->zone != request_.rack_id)
      continue;
    if (id == record.main) return 0;
    if (image.find_node(id)->verdict == NodeVerdict::kUnreachable) continue;
    if (closest == 0 || id == self) closest = id;
  }
  return closest;
}

void FetchCall::set_error(FetchedPartition& result, const Error& error) const {
  result.error_code = read_error_code_of(error);
  if (result.error_code == wire::ErrorCode::kKafkaStorageError &&
      exchange_->version() < kFetchStorageErrorVersion)
    result.error_code = wire::ErrorCode::kNotLeaderOrFollower;
  if (error.code == ErrorCode::kUnknownTopic && exchange_->version() >= kFetchTopicIdVersion)
    result.error_code = wire::ErrorCode::kUnknownTopicId;
}

void FetchCall::finish(PollResult polled) {
  Session* const session = exchange_->session();
  if (session == nullptr) return;
  CoreLoop& loop = session->loop();
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < polled_parts_.size(); ++i) {
    auto& [entry, topic, result, batches] = *polled_parts_[i];
    PolledPartition& partition = polled.partitions[i];
    if (!partition.status) {
      set_error(result, partition.status.error());
      continue;
    }
    result.high_watermark = static_cast<std::int64_t>(partition.committed_offset);
    result.last_stable_offset = static_cast<std::int64_t>(partition.stable_offset);
    result.log_start_offset = static_cast<std::int64_t>(partition.start_offset);
    if (partition.redirect_to != 0) {
      result.preferred_read_replica = static_cast<std::int32_t>(partition.redirect_to);
      auto& redirects = exchange_->state<LastRedirects>();
      if (redirects.size() >= limits::kMaxPartitionsPerTopic) redirects.clear();
      redirects[{topic, result.partition_index}] = entry->wanted.fetch_offset;
    }
    if (partition.batches.empty()) continue;
    const std::size_t room = std::min(polled.max_bytes - std::min(polled.max_bytes, bytes),
                                      byte_limit(entry->wanted.partition_max_bytes));
    TopicCounts& counts = loop.topic_counters().of(topic);
    FetchSelection selected =
        select_for_fetch(std::move(partition), room, bytes == 0, counts.fetched);
    for (const auto& [first_offset, producer_id] : selected.aborted) {
      result.aborted_transactions->push_back(
          {.producer_id = static_cast<std::int64_t>(producer_id),
           .first_offset = static_cast<std::int64_t>(first_offset)});
    }
    batches = std::move(selected.batches);
    converted_bytes_ += selected.converted_bytes;
    const TrafficCounts& sent = selected.sent;
    bytes += sent.bytes_out;
    counts.traffic += sent;
    session->usage().take_answer(topic, sent.bytes_out);
  }
  for (Part& part : parts_) name_new_leader(part);
  if (borrowed_.id != 0) update_session(bytes > polled.max_bytes / 2);
  memory_ = std::move(polled.memory);
  memory_.resize(bytes);
  if (converted_bytes_ <= kMaxConvertedBytesOnLoop) return convert_and_respond();
  loop.off_loop([self = shared_from_this()] { self->convert_and_respond(); });
}

void FetchCall::name_new_leader(Part& part) {
  const wire::ErrorCode code = part.result.error_code;
  if (code != wire::ErrorCode::kNotLeaderOrFollower && code != wire::ErrorCode::kFencedLeaderEpoch)
    return;
  const CoreLoop& loop = exchange_->loop();
  const PartitionRecord* record = loop.image().find_partition(
      part.topic, static_cast<std::uint32_t>(part.result.partition_index));
  const MainEpoch known = main_epoch_of(part.entry->wanted.current_leader_epoch);
  if (record == nullptr || record->main == 0) return;
  const bool is_elsewhere = record->main != loop.node().config.node_id;
  if (known == 0 ? is_elsewhere : known < record->main_epoch) {
    name_current_leader(*exchange_, *record, part.result, response_);
  } else if (is_elsewhere && !request_.rack_id.empty()) {
    // After an error without a new epoch, franz-go would stay with this follower.
    part.result.error_code = wire::ErrorCode::kNone;
    part.result.preferred_read_replica = static_cast<std::int32_t>(record->main);
  }
}

// The partitions that have returned records move to the end, so that none of the others starves.
// Woken ones that came first in vain move behind those that were waiting before them.
void FetchCall::update_session(bool is_full) {
  FetchSession& session = *borrowed_.session;
  const bool reads_committed = isolation_of(request_.isolation_level) == Isolation::kReadCommitted;
  std::vector<Entry*> waiting, unserved_woken, served;
  for (std::size_t index = 0; const auto& [entry, topic, result, batches] : parts_) {
    const std::int64_t end = reads_committed ? result.last_stable_offset : result.high_watermark;
    entry->is_active = topic == 0 || entry->has_changed ||
                       result.error_code != wire::ErrorCode::kNone ||
                       result.preferred_read_replica >= 0 || entry->wanted.fetch_offset < end;
    const bool is_served = parts_[index].has_records(),
               came_first = index++ < session.woken_first();
    if (came_first || is_served || !entry->is_active) entry->is_woken = false;
    std::vector<Entry*>& unserved = came_first ? unserved_woken : waiting;
    if (entry->is_active) (is_served ? served : unserved).push_back(entry);
  }
  std::vector<Entry*>& active = session.active();
  waiting.insert(waiting.end(), active.begin() + std::ssize(parts_), active.end());
  waiting.insert(waiting.end(), unserved_woken.begin(), unserved_woken.end());
  active = std::move(waiting);
  session.set_filled_by(
      is_full ? static_cast<std::size_t>(std::ranges::count_if(parts_, &Part::has_records)) : 0);
  session.take_changes(nullptr);
  active.insert(active.end(), served.begin(), served.end());
}

void FetchCall::convert_and_respond() {
  for (Part* part : polled_parts_) {
    FetchedPartition& result = part->result;
    if (part->batches.empty()) continue;
    auto pieces = batch::fetch_pieces(std::exchange(part->batches, {}));
    if (pieces) {
      result.records = std::move(*pieces);
      continue;
    }
    log::warn("cannot convert a batch for a Kafka consumer", {{"topic_id", part->topic},
                                                              {"partition", result.partition_index},
                                                              {"error", pieces.error().message}});
    set_error(result, {ErrorCode::kCorrupt, pieces.error().message});
  }
  const FetchSession::TopicKey* previous = nullptr;
  for (auto& [entry, topic, result, batches] : parts_) {
    const std::array offsets{result.high_watermark, result.last_stable_offset,
                             result.log_start_offset};
    if (std::exchange(entry->told, offsets) == offsets && result.records.empty() &&
        result.error_code == wire::ErrorCode::kNone && result.preferred_read_replica < 0)
      continue;
    if (std::exchange(previous, entry->topic) != entry->topic)
      response_.responses.push_back({.topic = previous->name, .topic_id = previous->id});
    response_.responses.back().partitions.push_back(std::move(result));
  }
  response_.session_id = borrowed_.id;
  cache_->give_back(std::exchange(borrowed_, {}));
  exchange_->respond(response_);
}

}  // namespace

void fetch(ExchangePtr exchange, wire::FetchRequest request) {
  auto borrowed = exchange->fetch_sessions()->borrow(*exchange, request);
  if (!borrowed) return exchange->respond(wire::FetchResponse{.error_code = borrowed.error()});
  std::make_shared<FetchCall>(std::move(exchange), std::move(request), std::move(*borrowed))
      ->start();
}

}  // namespace andyx::server::kafka
