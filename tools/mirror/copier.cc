#include "tools/mirror/copier.h"

#include <fmt/core.h>

#include <algorithm>
#include <list>

namespace andyx::mirror {
namespace {

// No fetch starts while this much is leased, and the fetches in flight add at most as much again.
constexpr std::size_t kMaxLeasedBytes = 48 * limits::kMiB;
constexpr std::size_t kMaxFetchBytes = 8 * limits::kMiB;
// A partition is not fetched while this much waits, so that a slow one leaves room for the others.
constexpr std::size_t kMaxWaitingBytes = 8 * limits::kMiB;
constexpr std::size_t kRunOverheadBytes = 512;
// Smaller amounts wait for the request in flight, and are then sent together.
constexpr std::size_t kPipelinedBytes = 512 * limits::kKiB;
constexpr std::uint32_t kMaxAppendsInFlight = 3;
constexpr Offset kMaxAppendedGap = Offset{1} << 41;

constexpr std::int32_t kIdleWaitMs = 400, kBusyWaitMs = 20, kTieredWaitMs = 10'000;
// A partition that is behind may wait this long for records, and longer if it has to take turns.
constexpr std::uint64_t kStarvedMs = 30'000, kTurnMs = 1'000;
constexpr std::uint64_t kRememberThrottleMs = 5'000;
constexpr std::uint64_t kCopierTickMs = 250;
constexpr std::uint32_t kFetchTimeoutMs = 30'000;
constexpr std::uint64_t kAppendTimeoutMs = 60'000;
constexpr std::uint64_t kRetryBatchMs = 300'000;
constexpr std::uint64_t kFirstPauseMs = 500, kLongestPauseMs = 16'000, kRememberReleaseMs = 30'000;
constexpr std::int64_t kSlowFetchMs = 2'000;

std::int64_t wall_time_ms() { return net::wall_time_us() / 1000; }

Offset offset_of(std::int64_t reported) {
  return std::min(static_cast<Offset>(std::max<std::int64_t>(reported, 0)), kMaxSourceOffset);
}

}  // namespace

// Counts a response against kMaxLeasedBytes for as long as a part of it is in use.
struct Copier::Lease {
  Lease(std::size_t& leased, std::size_t size) : total(leased), bytes(size) { total += bytes; }
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;
  ~Lease() { total -= bytes; }

  std::size_t& total;
  const std::size_t bytes;
};

struct Copier::Fetcher {
  Fetcher(net::Loop& loop, const net::Address& address, const SourceAccess& access)
      : link(loop, address, access) {}

  BrokerLink link;
  FetchSession session;
  std::unique_ptr<FetchSession::Fetch> exchange;  // in flight
  std::size_t partitions = 0, held = 0, behind = 0;
  std::uint64_t not_before_ms = 0, throttled_until_ms = 0;
  std::int64_t asked_ms = 0,
               answered_ms = 0;  // when the current and the last answered request began
};

struct Copier::Partition : Assignment {
  struct Waiting {
    Run run;
    std::shared_ptr<Lease> lease;
  };

  explicit Partition(Assignment assignment) : Assignment(std::move(assignment)) {}

  FetchSession::Position position() const {
    return {route.source_id, route.leader.epoch, std::max(planned_end, first_fetched)};
  }
  bool needs_purge() const { return std::min(source.start, copy.end) > copy.start; }

  // Advances complete_ms, if the copy has reached what the source had at an earlier time.
  void update_completion() {
    if (copy.end < goal_offset) return;
    complete_ms = std::max(complete_ms, goal_ms);
    if (is_held) return;
    goal_offset = source.stable;
    goal_ms = fetcher->answered_ms;
    if (copy.end >= goal_offset) complete_ms = std::max(complete_ms, goal_ms);
  }

  Fetcher* fetcher = nullptr;  // null once it is released
  Offset first_fetched = 0;
  // copy.end is committed, sent_end is in flight, and planned_end is in `waiting`.
  Offset sent_end = 0, planned_end = 0;
  std::uint64_t sent_version = 0;
  std::list<Waiting> waiting;
  std::size_t waiting_bytes = 0;
  std::uint32_t appends = 0;
  std::uint64_t active_ms = 0;  // when an append was last sent or confirmed
  std::uint64_t served_ms = 0;  // when it last advanced, or had no reason to
  const std::int64_t assigned_ms = wall_time_ms();
  bool note_changed = false, is_held = false, is_behind = false, purge_reported = false;
  // If the note is rejected because promote has stored one first, a request behind it would have
  // the right version, and would pass the promoted end.
  bool awaits_note = false;
  std::optional<Plan> ending;  // its problem is stored after the waiting batches
  std::int64_t complete_ms = 0, goal_ms = 0;
  Offset goal_offset = 0;
  std::uint64_t fetched_bytes = 0, fetched_offsets = 0;
  std::uint64_t pause_ms = 0;  // after the next append that fails
};

Copier::Copier(client::ClientImpl& client, SourceAccess access, Events events)
    : client_(client), access_(std::move(access)), events_(std::move(events)) {
  // A fetch can be slow, and the supervisor notices earlier if a silent broker has been replaced.
  access_.timeout_ms = kFetchTimeoutMs;
}

Copier::~Copier() = default;

void Copier::start() {
  fetch_timer_ = client_.loop().timer();
  tick_timer_ = client_.loop().timer();
  tick_timer_->start(kCopierTickMs, kCopierTickMs, [this] { tick(); });
}

void Copier::shut_down() {
  while (!partitions_.empty()) release(partitions_.begin()->first, false);
  fetchers_.clear();
  tick_timer_.reset();
  fetch_timer_.reset();
}

Copier::Standing Copier::standing(const PartitionKey& key, TopicId topic_id, Offset end,
                                  bool is_retry) const {
  if (partitions_.contains(key)) return Standing::kKnown;
  const std::uint64_t now_ms = client_.loop().now_ms();
  if (const auto found = rejections_.find(key); is_retry && found != rejections_.end() &&
                                                found->second.topic_id == topic_id &&
                                                now_ms < found->second.retry_at_ms)
    return Standing::kTooEarly;
  const auto found = released_.find(key);
  if (found == released_.end() || found->second.topic_id != topic_id) return Standing::kUnknown;
  if (now_ms < found->second.retry_at_ms) return Standing::kTooEarly;
  return found->second.known_end == end ? Standing::kKnown : Standing::kUnknown;
}

bool Copier::assign(Assignment assignment) {
  if (!tick_timer_ || partitions_.contains(assignment.key)) return false;
  if (const auto found = rejections_.find(assignment.key);
      found != rejections_.end() && found->second.topic_id != assignment.route.topic_id)
    rejections_.erase(found);
  const auto added = std::make_shared<Partition>(std::move(assignment));
  Partition& partition = *added;
  partitions_[partition.key] = added;
  if (const auto node = released_.extract(partition.key))
    partition.pause_ms = node.mapped().pause_ms;
  std::unique_ptr<Fetcher>& fetcher = fetchers_[partition.broker.text()];
  if (!fetcher) fetcher = std::make_unique<Fetcher>(client_.loop(), partition.broker, access_);
  partition.fetcher = fetcher.get();
  ++fetcher->partitions;

  const SourceOffsets& source = partition.source;
  partition.sent_end = partition.planned_end = partition.copy.end;
  partition.sent_version = partition.copy.note_version;
  partition.first_fetched = source.start;
  partition.goal_offset = source.stable;
  partition.goal_ms = wall_time_ms();
  partition.served_ms = client_.loop().now_ms();
  // What the source had deleted before the copy began is not a gap.
  if (!partition.copy.note) partition.note.gaps.uncopied.end = source.start;
  partition.note.has_reports = true;
  partition.note.writable_end.reset();
  partition.note_changed = partition.copy.is_note_amended || partition.copy.note != partition.note;
  // A copy without any record that the source still has cannot miss a tombstone, so it begins now.
  if (partition.copy.end <= source.start &&
      (!partition.copy.note || partition.copy.end < source.stable))
    partition.note.complete_ms = partition.goal_ms;
  partition.complete_ms = partition.note.complete_ms;
  partition.copy.note.reset();
  // Otherwise, the gap waits for the first batch, which can begin below the source's start.
  if (source.start > partition.copy.end && source.start >= source.end) {
    partition.waiting.push_back({{.first = source.start, .end = source.start}, nullptr});
    partition.waiting_bytes = kRunOverheadBytes;
    partition.planned_end = source.start;
  }
  append(added);
  return true;
}

void Copier::forget_ends() {
  for (auto& [key, released] : released_) released.known_end.reset();
}

void Copier::release(const PartitionKey& key, bool stays_known) {
  if (!stays_known) released_.erase(key);
  const auto node = partitions_.extract(key);
  if (node.empty()) return;
  Partition& partition = *node.mapped();
  if (stays_known)
    released_[partition.key] = {partition.route.topic_id, partition.copy.end,
                                client_.loop().now_ms()};
  Fetcher& fetcher = *std::exchange(partition.fetcher, nullptr);
  fetcher.session.forget(partition.key);
  --fetcher.partitions;
  if (partition.is_held) --fetcher.held;
  if (partition.is_behind) --fetcher.behind;
  partition.waiting.clear();
  fetch_soon();
}

void Copier::give_up(const PartitionRef& partition, const Error* error, bool stays_known) {
  if (partition->fetcher == nullptr) return;
  release(partition->key, stays_known);
  events_.attention(partition->key, error);
}

void Copier::set_purged(const PartitionKey& key, Offset start) {
  const auto found = partitions_.find(key);
  if (found == partitions_.end()) return;
  found->second->copy.start = std::max(found->second->copy.start, start);
}

bool Copier::is_purged(const PartitionKey& key, Offset start) const {
  const auto found = partitions_.find(key);
  return found != partitions_.end() &&
         start > std::max(found->second->source.start, found->second->note.gaps.purged.end);
}

void Copier::request_survey(const PartitionKey& key) {
  const auto found = partitions_.find(key);
  if (found != partitions_.end()) give_up(PartitionRef(found->second), nullptr);
}

void Copier::settle_doubt(const PartitionKey& key, const Route& checked, const Verdict& verdict) {
  const auto found = partitions_.find(key);
  if (found == partitions_.end()) return;
  const PartitionRef partition = found->second;
  if (partition->route.topic_id != checked.topic_id || partition->ending) return;
  if (verdict.problem != Problem::kNone) {
    partition->ending = Plan{.problem = verdict.problem, .detail = verdict.detail};
  } else if (partition->note.doubt_end == checked.doubt_end) {
    partition->note.doubt_end = 0;
    partition->note_changed = true;
    events_.log(fmt::format("{}:{}: the keys agree", key.first, key.second));
  }
  append(partition);
}

std::map<PartitionKey, Route> Copier::routes() const {
  const std::uint64_t now_ms = client_.loop().now_ms();
  std::map<PartitionKey, Route> all;
  for (const auto& [key, partition] : partitions_) {
    Route& route = all.emplace_hint(all.end(), key, partition->route)->second;
    route.copy_start = partition->copy.start;
    route.copy_end = partition->copy.end;
    route.needs_purge = partition->needs_purge();
    const Fetcher& fetcher = *partition->fetcher;
    route.source_end = partition->source.end;
    route.doubt_end = partition->note.doubt_end;
    if (route.copy_end >= partition->source.stable && fetcher.answered_ms > partition->assigned_ms)
      route.has_worked = true;
    route.is_throttled = now_ms < fetcher.throttled_until_ms;
    route.is_starved = now_ms - partition->served_ms > kStarvedMs + (kTurnMs * fetcher.behind);
  }
  return all;
}

void Copier::update_session(Partition& partition) {
  Fetcher& fetcher = *partition.fetcher;
  const bool holds = partition.ending || partition.waiting_bytes >= kMaxWaitingBytes;
  if (holds != partition.is_held) fetcher.held = holds ? fetcher.held + 1 : fetcher.held - 1;
  partition.is_held = holds;
  const bool is_behind = !holds && partition.position().offset < partition.source.stable;
  if (std::exchange(partition.is_behind, is_behind) != is_behind)
    fetcher.behind = is_behind ? fetcher.behind + 1 : fetcher.behind - 1;
  if (holds)
    fetcher.session.forget(partition.key);
  else
    fetcher.session.want(partition.key, partition.position());
  fetch_soon();
}

void Copier::fetch_soon() {
  if (!fetch_timer_) return;
  fetch_timer_->start(0, kBusyWaitMs, [this] {
    bool is_pausing = false;
    for (const auto& [address, fetcher] : fetchers_) {
      if (fetcher->exchange || fetcher->session.is_empty() || leased_bytes_ >= kMaxLeasedBytes)
        continue;
      if (client_.loop().now_ms() >= fetcher->not_before_ms)
        fetch(*fetcher);
      else
        is_pausing = true;
    }
    if (!is_pausing) fetch_timer_->stop();
  });
}

void Copier::fetch(Fetcher& fetcher) {
  fetcher.exchange = std::make_unique<FetchSession::Fetch>();
  kafka::FetchRequest& request = fetcher.exchange->request;
  // A held partition is fetched again only after this request.
  request.max_wait_ms = fetcher.held > 0 ? kBusyWaitMs : kIdleWaitMs;
  // Kafka 3.6 and 3.7 cancel a read from tiered storage after max_wait_ms. Without min_bytes,
  // nothing else waits that long.
  if (fetcher.behind > 0) request.max_wait_ms = kTieredWaitMs;
  request.min_bytes = fetcher.behind > 0 ? 0 : 1;
  request.max_bytes =
      static_cast<std::int32_t>(std::min(kMaxFetchBytes, kMaxLeasedBytes / fetchers_.size()));
  request.isolation_level = 1;
  fetcher.session.prepare(*fetcher.exchange, static_cast<std::int32_t>(kMaxRunBytes));
  fetcher.asked_ms = wall_time_ms();
  fetcher.link.call(*fetcher.exchange, [this, &fetcher] { fetched(fetcher); });
}

void Copier::fetched(Fetcher& fetcher) {
  const std::unique_ptr<FetchSession::Fetch> exchange = std::move(fetcher.exchange);
  const kafka::FetchResponse& response = exchange->response;
  fetch_soon();
  if (!exchange->status) {
    std::vector<PartitionRef> affected;
    for (const auto& [key, partition] : partitions_)
      if (partition->fetcher == &fetcher) affected.push_back(partition);
    for (const PartitionRef& partition : affected)
      give_up(partition, &exchange->status.error(), false);
    fetcher.session = {};
    return;
  }
  if (response.throttle_time_ms > 0)
    fetcher.throttled_until_ms = client_.loop().now_ms() + kRememberThrottleMs +
                                 static_cast<std::uint64_t>(response.throttle_time_ms);
  bool has_advanced = false;
  if (fetcher.session.accept(response)) {
    std::shared_ptr<Lease> lease;
    for (const auto& topic : response.responses) {
      PartitionKey key{fetcher.session.name_of(topic), 0};
      for (const auto& data : topic.partitions) {
        key.second = static_cast<std::uint32_t>(data.partition_index);
        const auto found = partitions_.find(key);
        if (found == partitions_.end()) continue;
        const PartitionRef partition = found->second;
        if (partition->fetcher != &fetcher || partition->ending ||
            !fetcher.session.has_requested(key, partition->position()))
          continue;
        if (!lease && !data.records.empty() && !data.records.front().empty())
          lease = std::make_shared<Lease>(leased_bytes_, data.records.front().charged_bytes());
        if (take_records(partition, data, lease)) has_advanced = true;
      }
    }
    // A throttled response is empty even if there are records.
    if (response.throttle_time_ms <= 0 || has_advanced) fetcher.answered_ms = fetcher.asked_ms;
  } else if (response.error_code != KafkaError::kFetchSessionIdNotFound &&
             response.error_code != KafkaError::kInvalidFetchSessionEpoch) {
    const Error error = source_error(response.error_code, "a fetch");
    events_.attention({}, &error);
  }
  // A broker that neither waits nor sends records must not keep this loop busy.
  if (!has_advanced && wall_time_ms() - fetcher.asked_ms < kBusyWaitMs / 2)
    fetcher.not_before_ms = client_.loop().now_ms() + kBusyWaitMs;
}

// Returns whether the response had anything new.
bool Copier::take_records(const PartitionRef& partition,
                          const kafka::FetchResponse::PartitionData& data,
                          const std::shared_ptr<Lease>& lease) {
  const PartitionKey& key = partition->key;
  if (data.error_code != KafkaError::kNone) {
    const Error error =
        source_error(data.error_code, fmt::format("partition {} of {}", key.second, key.first));
    give_up(partition, &error,
            data.error_code == KafkaError::kNotLeaderOrFollower ||
                data.error_code == KafkaError::kFencedLeaderEpoch);
    return true;
  }
  PlanInput input = plan_input_of(data);
  input.copy_end = partition->planned_end;
  input.fetch_offset = partition->position().offset;
  input.skipped = partition->skipped;
  const auto rejection = rejections_.find(key);
  if (rejection != rejections_.end()) input.rejected = rejection->second.offset;
  const std::optional<Offset> rejected = input.rejected;
  partition->update_completion();
  SourceOffsets& source = partition->source;
  source = {std::max(source.start, offset_of(data.log_start_offset)), input.stable,
            offset_of(data.high_watermark)};

  Plan plan = plan_batches(std::move(input));
  if (plan.problem != Problem::kNone && plan.problem_offset == rejected)
    plan.detail += ": " + rejection->second.message;
  Note& note = partition->note;
  if (plan.has_removed_records && plan.runs.back().end > note.doubt_end &&
      partition->planned_end > source.start &&
      may_have_missed_tombstone(partition->complete_ms, partition->assigned_ms, wall_time_ms(),
                                partition->tombstone_retention_ms)) {
    note.doubt_end = source.stable;
    partition->note_changed = true;
  }
  for (std::size_t i = 0; i < plan.skipped.size(); ++i) {
    if (note.gaps.skipped.add(plan.skipped[i], plan.skipped_ends[i]))
      partition->note_changed = true;
    events_.log(fmt::format("{}:{}: skipping the batch at offset {}", key.first, key.second,
                            plan.skipped[i]));
  }
  const bool has_advanced = !plan.runs.empty() || plan.problem != Problem::kNone;
  for (Run& run : std::exchange(plan.runs, {})) {
    const Offset offsets = run.end - std::max(run.first, partition->planned_end);
    partition->fetched_offsets += offsets;
    partition->fetched_bytes += run.bytes.size();
    fetched_offsets_ += offsets;
    fetched_bytes_ += run.bytes.size();
    partition->planned_end = run.end;
    partition->waiting_bytes += run.bytes.size() + kRunOverheadBytes;
    partition->waiting.push_back({std::move(run), lease});
  }
  if (plan.problem != Problem::kNone) partition->ending = std::move(plan);
  append(partition);
  return has_advanced;
}

void Copier::append(const PartitionRef& partition) {
  if (partition->ending && partition->waiting.empty() && partition->appends == 0) {
    const Plan& plan = *partition->ending;
    Note& note = partition->note;
    if (note.problem == plan.problem && note.problem_offset == plan.problem_offset) {
      rejections_[partition->key] = {.topic_id = partition->route.topic_id,
                                     .retry_at_ms = client_.loop().now_ms() + kRetryBatchMs};
      return give_up(partition, nullptr);
    }
    note.problem = plan.problem;
    note.problem_offset = plan.problem_offset;
    note.detail = plan.detail;
    partition->note_changed = true;
  }
  while (partition->fetcher != nullptr &&
         (partition->appends == 0
              ? !partition->waiting.empty() || partition->note_changed
              : !partition->awaits_note && partition->appends < kMaxAppendsInFlight &&
                    partition->waiting_bytes >= kPipelinedBytes))
    send_append(partition);
  if (partition->fetcher != nullptr) update_session(*partition);
}

void Copier::send_append(const PartitionRef& partition) {
  client::NodeLink* const link = client_.cluster().link_to(partition->main);
  if (link == nullptr) return give_up(partition, nullptr);
  AppendFields fields{.topic_id = partition->route.topic_id,
                      .partition = partition->key.second,
                      .expected_end = partition->sent_end,
                      .new_end = partition->sent_end,
                      .expected_note_version = partition->sent_version};
  auto& waiting = partition->waiting;
  Note& note = partition->note;
  // A request has one epoch, which the note records before the batches are stored.
  if (!waiting.empty() &&
      (waiting.front().run.epoch != note.epoch || fields.expected_end < note.epoch_start)) {
    note.start_epoch(waiting.front().run.epoch, fields.expected_end);
    partition->note_changed = true;
  }
  std::list<Partition::Waiting> taken;
  std::size_t bytes = 0, batches = 0;
  while (!waiting.empty() && waiting.front().run.epoch == note.epoch) {
    Run& run = waiting.front().run;
    if (!taken.empty() &&
        (bytes + run.bytes.size() > kMaxRunBytes || batches + run.batches > kMaxRunBatches))
      break;
    if (run.first > fields.expected_end + kMaxAppendedGap) {
      if (taken.empty()) fields.new_end += kMaxAppendedGap;
      break;
    }
    fields.new_end = run.end;
    bytes += run.bytes.size();
    batches += run.batches;
    partition->waiting_bytes -= run.bytes.size() + kRunOverheadBytes;
    taken.splice(taken.end(), waiting, waiting.begin());
  }
  SharedBytes payload = taken.size() == 1 ? taken.front().run.bytes : SharedBytes::allocate(bytes);
  if (taken.size() > 1) {
    std::uint8_t* out = payload.mutable_data();
    for (const auto& each : taken) out = std::ranges::copy(each.run.bytes.span(), out).out;
    taken.clear();
    taken.push_back({{}, std::make_shared<Lease>(leased_bytes_, bytes)});
  }
  partition->awaits_note = std::exchange(partition->note_changed, false);
  if (partition->awaits_note) {
    note.complete_ms = partition->complete_ms;
    fields.note = encode_note(note);
    ++partition->sent_version;
  }
  partition->sent_end = fields.new_end;
  if (partition->appends++ == 0) partition->active_ms = client_.loop().now_ms();
  link->call_with_payload(
      std::move(payload),
      [&fields](flatbuffers::FlatBufferBuilder& builder, auto vector) {
        return write_append(builder, fields, vector);
      },
      [this, partition, bytes, leases = std::move(taken)](const client::Reply& reply) mutable {
        leases.clear();
        appended(partition, reply, bytes);
      });
}

void Copier::appended(const PartitionRef& partition, const client::Reply& reply,
                      std::size_t bytes) {
  fetch_soon();
  if (!reply) {
    const Error& error = reply.error();
    if (error.code == ErrorCode::kBadBatch || error.code == ErrorCode::kMessageTooLarge ||
        error.code == ErrorCode::kBadChecksum) {
      // The next assignment sends the batches before it, and stops there.
      Rejection& rejection = rejections_[partition->key];
      if (!rejection.offset || *rejection.offset > error.go_on_at ||
          *rejection.offset < partition->copy.end)
        rejection = {partition->route.topic_id, error.go_on_at, error.message};
      return give_up(partition, nullptr);
    }
    // The supervisor reports that a topic has become writable.
    if (error.code == ErrorCode::kProducerFenced || partition->fetcher == nullptr)
      return give_up(partition, nullptr);
    give_up(partition, &error);
    // Each attempt fetches the batches again, so a full disk must not cause many.
    Released& released = released_[partition->key];
    released.retry_at_ms += partition->pause_ms;
    released.pause_ms = std::clamp(2 * partition->pause_ms, kFirstPauseMs, kLongestPauseMs);
    return;
  }
  const auto state = copy_state_of(*reply);
  if (state) committed_bytes_ += bytes;
  if (bytes > 0) partition->pause_ms = 0;
  if (!state || partition->fetcher == nullptr) return give_up(partition, nullptr);
  --partition->appends;
  partition->active_ms = client_.loop().now_ms();
  if (state->end > partition->copy.end) {
    partition->route.has_worked = true;
    partition->served_ms = partition->active_ms;
  }
  partition->note.undelayed_records += state->undelayed_records;
  if (state->undelayed_records > 0) partition->note_changed = true;
  partition->copy.start = std::max(partition->copy.start, state->start);
  partition->copy.end = std::max(partition->copy.end, state->end);
  if (partition->needs_purge() && !std::exchange(partition->purge_reported, true))
    events_.attention(partition->key, nullptr);
  append(partition);
}

void Copier::tick() {
  const auto bytes_per_offset = [](std::uint64_t bytes, std::uint64_t offsets) {
    return static_cast<double>(bytes) / static_cast<double>(std::max<std::uint64_t>(offsets, 1));
  };
  Progress progress{.copying = partitions_.size(), .copied_bytes = committed_bytes_};
  for (auto next = partitions_.begin(); next != partitions_.end();) {
    const PartitionRef partition = (next++)->second;
    if (partition->appends > 0 &&
        client_.loop().now_ms() - partition->active_ms > kAppendTimeoutMs) {
      const Error error{ErrorCode::kTimedOut,
                        "this cluster has not confirmed the batches of " + partition->key.first};
      give_up(partition, &error);
      continue;
    }
    const Offset from = std::max(partition->copy.end, partition->source.start);
    const Offset remaining = std::max(partition->source.stable, from) - from;
    const double size = partition->fetched_offsets > 0
                            ? bytes_per_offset(partition->fetched_bytes, partition->fetched_offsets)
                            : bytes_per_offset(fetched_bytes_, fetched_offsets_);
    progress.remaining_offsets += remaining;
    const bool is_throttled = client_.loop().now_ms() < partition->fetcher->throttled_until_ms;
    if (is_throttled) progress.is_throttled = true;
    if (is_throttled || remaining == 0) partition->served_ms = client_.loop().now_ms();
    // Records may wait behind a slow fetch, so the lag is not known.
    if (remaining == 0 && partition->fetcher->exchange &&
        wall_time_ms() - partition->fetcher->asked_ms > kSlowFetchMs)
      --progress.copying;
    progress.remaining_bytes +=
        static_cast<std::uint64_t>(std::min(size * static_cast<double>(remaining), 1e15));
    partition->update_completion();
  }
  std::erase_if(released_, [now_ms = client_.loop().now_ms()](const auto& each) {
    return now_ms > each.second.retry_at_ms + kRememberReleaseMs;
  });
  std::erase_if(fetchers_, [](const auto& each) { return each.second->partitions == 0; });
  fetch_soon();
  events_.progress(progress);
}

}  // namespace andyx::mirror
