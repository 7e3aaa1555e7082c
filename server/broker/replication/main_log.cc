#include "server/broker/replication/main_log.h"

#include <algorithm>
#include <cassert>
#include <optional>

#include "frame_generated.h"
#include "server/base/log.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/replication_control.h"
#include "server/broker/memory/memory_governor.h"
#include "server/broker/replication/replicated_log.h"
#include "server/broker/source/log_source.h"
#include "server/core/backup/object_encoding.h"
#include "server/core/batch/batch_editor.h"
#include "server/runtime/frame_writer.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kPullHealsWithinMs = 1'000;
constexpr std::size_t kMinStreamedBatches = 16;

// Reads the batches that a replica lacks. After a purge or soft retention the log can start inside
// a batch, and the replica's log can end inside a gap. It then gets only the rest of that batch.
Result<batch::Runs> read_for_replica(storage::StorageShard& shard, storage::LogId log, Offset from,
                                     std::size_t max_bytes) {
  auto batches = LogSource(shard, log).read(from, max_bytes);
  if (!batches || batches->empty()) return batches;
  const batch::Header header = *batch::read_header(batches->front().span());
  if (header.base_offset == from) return batches;
  const auto rest = batch::batch_part(batches->front(), from, header.end_offset());
  if (!rest) return std::unexpected(rest.error());
  return batch::Runs(*rest);  // alone, because it is uncompressed and may fill the frame
}

}  // namespace

// ---- The role ----

void MainLog::begin(const ReplicationRecord& record) {
  assert(!core_ && recent_.empty());
  const Node& node = loop_.node();
  const FailureTimeout timeout = node.config.failure_timeout;
  MainOptions options = options_;
  options.holds_commit_notices = true;
  options.session_ms = timeout.scale(options.session_ms);
  options.max_lag_ms = timeout.scale(options.max_lag_ms);
  options.join_lag_ms = timeout.scale(options.join_lag_ms);
  core_ = std::make_unique<MainCore>(
      node.config.node_id, record, log_.copy_,
      node.replication != nullptr ? node.replication->lease_start_ms(loop_.image().position) : 0,
      replication_now_ms(), options);
  log_.shared_.pulls.watch(log_.partition_);
}

void MainLog::image_moved(const ReplicationRecord& record) {
  core_->image_moved(record, replication_now_ms());
  log_.shared_.pulls.wake(log_.partition_);
}

void MainLog::resign() {
  ReplicationRecord ended = core_->record();
  ended.main = 0;
  ++ended.main_epoch;
  core_->image_moved(ended, replication_now_ms());
}

void MainLog::end() {
  core_.reset();
  recent_.clear();
}

bool MainLog::heard_controller() const {
  // Reading the node's lease takes a lock, so the core's copy is used until it is about to end.
  constexpr std::uint64_t kRefreshAheadMs = 500;
  const std::uint64_t now_ms = replication_now_ms();
  const ReplicationControl* const control = loop_.node().replication;
  const std::uint64_t revocations = control != nullptr ? control->lease_revocations() : 0;
  if (std::exchange(lease_revocations_, revocations) != revocations) core_->lease_revoked();
  if (core_->heard_controller(now_ms + kRefreshAheadMs)) return true;
  if (control != nullptr)
    core_->controller_answered(control->lease_start_ms(loop_.image().position));
  return core_->heard_controller(now_ms);
}

// ---- Appends ----

Status MainLog::may_append(protocol::Acks level) const {
  heard_controller();
  return core_->may_append(level, replication_now_ms());
}

void MainLog::appended(const batch::Header& header, const SharedBytes& batch, protocol::Acks level,
                       std::uint64_t token, Awaited awaited) {
  streamed_in_a_row_ = awaited == Awaited::kByStream ? streamed_in_a_row_ + 1 : 0;
  recent_.push_back({header, batch});
  core_->appended(header.end_offset(), level, token, replication_now_ms());
  log_.shared_.pulls.wake(log_.partition_);
}

void MainLog::duplicate(Offset end, protocol::Acks level, std::uint64_t token) {
  heard_controller();
  core_->duplicate(end, level, token, replication_now_ms());
}

void MainLog::durable(Offset end) {
  // Records of the internal log are small, and no cache has them.
  const std::size_t kept = log_.internal_ ? 32 : 0;
  while (recent_.size() > kept && recent_.front().header.end_offset() <= end) recent_.pop_front();
  heard_controller();
  core_->durable(end, replication_now_ms());
}

void MainLog::start_advanced(Offset start) {
  core_->start_advanced(start, replication_now_ms());
  log_.act();
}

void MainLog::notify_followers() {
  core_->respond_to_parked(replication_now_ms());
  log_.act();
}

void MainLog::refused(Offset from, bool first) {
  while (!recent_.empty() && recent_.back().header.end_offset() > from) recent_.pop_back();
  if (first) core_->append_refused(from, replication_now_ms());
}

// ---- What the core wants done ----

bool MainLog::act() {
  if (!core_) return false;
  const std::vector<MainAction> actions = core_->take_actions();
  if (!actions.empty() && core_->holds_commit_notice())
    log_.shared_.pulls.tick_soon(log_.partition_);
  for (const MainAction& action : actions) act_on(action);
  return !actions.empty();
}

void MainLog::act_on(const MainAction& action) {
  if (const auto* fetch = std::get_if<AnswerFetch>(&action)) answer_fetch(*fetch);
  if (const auto* producer = std::get_if<AnswerProducer>(&action))
    log_.owner_.answer(producer->token, producer->error);
  if (const auto* set = std::get_if<ProposeSet>(&action)) log_.owner_.propose(set->proposal);
  if (const auto* moved = std::get_if<CommittedMoved>(&action))
    log_.owner_.committed_moved(moved->committed);
  if (std::holds_alternative<ServingBegins>(action)) log_.owner_.serving_begins();
  if (std::holds_alternative<AskForNewEpoch>(action)) log_.owner_.ask_for_new_epoch(log_.epoch());
  if (std::holds_alternative<RecencyChanged>(action)) log_.owner_.settled();
  if (const auto* records = std::get_if<RecordsDiscarded>(&action)) log_.owner_.discarded(*records);
  if (const auto* row = std::get_if<StoreSyncedEpoch>(&action))
    log_.store_synced_epoch(row->synced);
}

// ---- Pulls ----

MainLog::Puller* MainLog::find_puller(NodeId node) {
  const auto found = std::ranges::find(pullers_, node, &Puller::node);
  return found == pullers_.end() ? nullptr : &*found;
}

void MainLog::fetch(const FetchEntry& entry, const std::shared_ptr<ReplicaLink>& link,
                    std::size_t max_bytes, std::uint64_t max_wait_ms) {
  const std::uint64_t now_ms = replication_now_ms();
  Puller* puller = find_puller(entry.replica);
  if (puller == nullptr) puller = &pullers_.emplace_back(Puller{.node = entry.replica});
  // A request can arrive late on a connection that the replica has abandoned. The response to a
  // parked fetch must still go to the connection of that fetch.
  std::optional<Puller> current;
  if (!entry.progress_only) {
    if (core_->is_stale(entry)) current = *puller;
    puller->link = link;
    puller->max_bytes = std::min(max_bytes, FetchSizes::kLargeBytes);
    puller->until_ms = now_ms + max_wait_ms;
  }
  heard_controller();
  core_->fetch(entry, now_ms + max_wait_ms, now_ms);
  log_.act();
  if (current) *puller = std::move(*current);
  if (lively()) log_.shared_.pulls.wake(log_.partition_);
}

std::uint64_t MainLog::throttled_rate(NodeId replica) const {
  if (log_.internal_ || !core_ || core_->waits_for(replica)) return 0;
  return loop_.node().leader_throttle.rate_for(loop_, log_.partition_, replica);
}

void MainLog::answer_fetch(const AnswerFetch& action) {
  Puller* const found = find_puller(action.replica);
  if (found == nullptr) return;
  Puller& puller = *found;
  const FetchAnswer& answer = action.answer;
  if (answer.kind != FetchAnswer::Kind::kMatched || answer.from >= answer.to)
    return send_answer(puller, answer, {});
  if (const std::uint64_t rate = throttled_rate(action.replica); rate != 0) {
    puller.max_bytes = std::min<std::uint64_t>(puller.max_bytes, rate);
    if (loop_.node().leader_throttle.is_exceeded()) {
      return loop_.deadlines().add(
          loop_.net_loop().now_ms() + ReplicationThrottle::kRetryMs,
          std::shared_ptr<bool>(log_.owner_.keep(), nullptr),
          [this, action, puller] { answer_read(action, puller, batch::Runs{}); });
    }
  }
  auto batches = in_memory(answer.from, answer.to, puller.max_bytes);
  if (batches.empty()) return read_for(action, puller);
  send_answer(puller, answer, std::move(batches));
}

batch::Runs MainLog::in_memory(Offset from, Offset to, std::size_t max_bytes) {
  batch::Runs batches;
  std::size_t bytes = 0;
  while (from < to) {
    const auto kept = std::ranges::lower_bound(
        recent_, from, {}, [](const Appended& each) { return each.header.base_offset; });
    const bool here = kept != recent_.end() && kept->header.base_offset == from;
    SharedBytes next = here ? kept->bytes : log_.owner_.remembered(from);
    if (next.empty() || (!batches.empty() && bytes + next.size() > max_bytes)) break;
    from = batch::end_offset_of(next);
    bytes += next.size();
    batches.push_back(next);
  }
  return batches;
}

// What is not in memory is durable.
void MainLog::read_for(const AnswerFetch& action, Puller& known) {
  const Offset seen_end = std::exchange(known.seen_end, action.answer.to);
  const Offset grown =
      seen_end == 0 || seen_end > action.answer.to ? 0 : action.answer.to - seen_end;
  const Puller puller = known;
  auto begin = [this, keep = log_.owner_.keep(), action, puller, grown](
                   std::size_t max_bytes, PullSessions::ReadEnded ended) mutable {
    auto done = [this, keep, action, puller, grown,
                 ended = std::move(ended)](Result<batch::Runs> read) mutable {
      const std::size_t bytes = read ? read->stored_bytes() : 0;
      log_.grew(grown, bytes, read ? read->records() : 0);
      ended(bytes);
      answer_read(action, puller, std::move(read));
    };
    read_backlog(action, std::min(max_bytes, puller.max_bytes), std::move(done));
  };
  auto give_up = [this, keep = log_.owner_.keep(), action, puller] {
    answer_read(action, puller, batch::Runs{});
  };
  log_.shared_.pulls.read_later(
      puller.link, {.awaited = core_->waits_for(puller.node) ? Awaited::kYes : Awaited::kNo,
                    .until_ms = puller.until_ms,
                    .max_bytes = puller.max_bytes,
                    .begin = std::move(begin),
                    .give_up = std::move(give_up)});
}

// A replica that catches up shares the consumers' read-ahead, with two exceptions. Commits must not
// wait for the consumers' memory, and batches must not be older than the compaction marks that are
// sent with them.
void MainLog::read_backlog(const AnswerFetch& action, std::size_t max_bytes, BatchesDone done) {
  const Offset from = action.answer.from;
  const Awaited awaited = core_ && core_->waits_for(action.replica) ? Awaited::kYes : Awaited::kNo;
  if (!core_ || awaited == Awaited::kYes || action.answer.marks != CompactionMarks{} ||
      loop_.node().governor->limits_read_ahead())
    return read_directly(from, max_bytes, awaited, std::move(done));
  BatchesDone checked = [this, from, max_bytes,
                         done = std::move(done)](Result<batch::Runs> read) mutable {
    if (read && !read->empty() && read->base_offset() == from) return done(std::move(read));
    read_directly(from, max_bytes, Awaited::kNo, std::move(done));
  };
  log_.owner_.read_ahead(from, max_bytes, std::move(checked));
}

// `done` keeps this log alive.
void MainLog::read_directly(Offset from, std::size_t max_bytes, Awaited awaited, BatchesDone done) {
  ReadPool::Job job = [this, from, max_bytes, awaited, done = std::move(done)]() mutable {
    auto read = read_for_replica(*loop_.node().shard, log_.id(), from, max_bytes);
    loop_.net_loop().post(
        [this, from, max_bytes, awaited, read = std::move(read), done = std::move(done)]() mutable {
          if (read || read.error().code != ErrorCode::kOverloaded) return done(std::move(read));
          log_.shared_.disks.retry_read(
              [this, from, max_bytes, awaited, again = std::move(done)]() mutable {
                read_directly(from, max_bytes, awaited, std::move(again));
              });
        });
  };
  if (awaited == Awaited::kYes) return loop_.off_loop(std::move(job));
  loop_.read_off_loop(max_bytes, std::move(job));
}

// With nothing: the replica asks again.
void MainLog::answer_read(const AnswerFetch& action, const Puller& puller,
                          Result<batch::Runs> read) {
  // A main that has resigned meanwhile has said so already.
  if (!core_ || core_->resigned() || core_->epoch() != action.answer.main_epoch) return;
  // Damaged: another copy heals this one in a moment, and the replica asks again then.
  if (!read && read.error().go_on_at > action.answer.from) {
    return log_.shared_.repairs.wait(log_.id(), action.answer.from,
                                     loop_.net_loop().now_ms() + kPullHealsWithinMs,
                                     [this, keep = log_.owner_.keep(), action, puller] {
                                       answer_read(action, puller, batch::Runs{});
                                     });
  }
  const bool gone = !read && read.error().code == ErrorCode::kOffsetOutOfRange;  // by retention
  if (!read && !gone) {
    log::error("could not read the messages that a replica is missing",
               {{"log", log_.owner_.describe()}, {"error", read.error().message}});
    return;
  }
  FetchAnswer answer = action.answer;
  answer.marks = marks_during(answer.marks, log_.copy_.marks);
  send_answer(puller, answer, gone ? batch::Runs{} : std::move(*read));
}

void MainLog::send_answer(const Puller& puller, const FetchAnswer& answer, batch::Runs batches) {
  if (const std::uint64_t rate = throttled_rate(puller.node); rate != 0)
    loop_.node().leader_throttle.charge(batches.stored_bytes(), rate);
  const bool is_streamed = streamed_in_a_row_ >= std::max(batches.size(), kMinStreamedBatches);
  const auto body = [&](flatbuffers::FlatBufferBuilder& builder,
                        flatbuffers::Offset<flatbuffers::Vector<std::uint8_t>> payload) {
    flatbuffers::Offset<flatbuffers::Vector<std::uint8_t>> state;
    // Also where it diverges: nothing that the replica holds may be left, and then it begins here.
    if (answer.kind == FetchAnswer::Kind::kReset || answer.kind == FetchAnswer::Kind::kDiverged)
      state = builder.CreateVector(log_.owner_.state_below(answer.start));
    flatbuffers::Offset<flatbuffers::Vector<std::uint8_t>> remote;
    if (const RemoteRange range = log_.owner_.remote_range(); !range.empty()) {
      const SharedBytes bytes = encode_object(range);
      remote = builder.CreateVector(bytes.data(), bytes.size());
    }
    const auto made = protocol::CreateReplicaAnswer(
        builder, log_.partition_, log_.internal_, static_cast<std::uint8_t>(answer.kind),
        static_cast<std::uint8_t>(answer.refusal), answer.main_epoch, answer.epoch,
        answer.incarnation, answer.request, answer.from, answer.to, answer.epoch_end, answer.start,
        answer.durable, answer.committed, state, payload, answer.marks.clean, answer.marks.horizon,
        answer.marks.reach, remote, answer.synced_epoch, is_streamed);
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::ReplicaAnswer), made.Union()};
  };
  auto frame =
      batches.empty()
          ? frame_writer().write(
                0, [&](flatbuffers::FlatBufferBuilder& builder) { return body(builder, {}); })
          : frame_writer().write_with_payload(0, std::move(batches).pieces(), body);
  log_.shared_.pulls.send_answer(puller.link, std::move(frame));
}

// ---- Time ----

void MainLog::tick() {
  heard_controller();
  core_->tick(replication_now_ms());
}

bool MainLog::lively() const {
  if (!core_) return false;
  // Somebody who is there and not in sync may join: but not while nothing is heard of him.
  const ReplicationRecord& record = core_->record();
  const auto may_join = [&](const ReplicaMember& member) {
    return !member.observer && member.alive && !record.is_in_sync(member.node) &&
           core_->durable_of(member.node) && !core_->keeps_out(member);
  };
  return log_.copy_.committed < log_.copy_.end || core_->pending() || !core_->serving() ||
         std::ranges::any_of(record.replicas, may_join);
}

}  // namespace andyx::server
