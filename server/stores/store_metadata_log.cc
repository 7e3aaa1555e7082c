// How the metadata log is kept in a database:
// - Only the holder of the claim may append. A claim is a random token, an epoch and a time to
//   live, during which it is renewed four times. `store_metadata_log.h` explains why the holder
//   gives up first, even while the database hangs. A removed node lets its claim expire.
// - An append atomically checks the token and the end of the log: with watched fields in Redis, and
//   an `UPDATE` in SQL. If its outcome is unknown, `tail()` changes the token, so that it cannot
//   succeed later.
// - Other metadata nodes poll the end of the log every 25 ms.
// - Every metadata node writes snapshots, in 1 MiB parts under a random name that the publishing
//   transaction replaces. The claim is renewed between the parts.
// - In PostgreSQL, MariaDB and MySQL, an idle transaction loses its lock after 3 seconds. SQL
//   Server has no such timeout, so each transaction is one batch. PostgreSQL's settings use `SET
//   LOCAL`, because a pool may share sessions.
// - On Garnet, `COMMITAOF` follows every write, and every read that finds new entries. `SAVE`
//   follows a repair.
#include "server/stores/store_metadata_log.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>

#include "protocol/base/limits.h"
#include "protocol/net/loop.h"
#include "server/base/log.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/uuid.h"

namespace andyx::server {
namespace {

constexpr Position kReadAtOnce = 256, kTrimmedAtOnce = 1'000;
constexpr std::uint32_t kBeatsPerTtl = 4;
constexpr std::uint64_t kClaimPauseMs = 1'000;  // when the store refuses one
constexpr auto kStopTime = std::chrono::seconds(4);

// What ends the following of the log stays as it is; all else is a store that may come back.
Error for_now(Error error) {
  const bool final = error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kDataLoss ||
                     error.code == ErrorCode::kUnsupportedVersion;
  if (!final && !perhaps_done(error.code)) error.code = ErrorCode::kUnreachable;
  return error;
}

// The work, on two threads that hold on to it: a database that hangs must not keep the node from
// stopping.
class StoreLog : public std::enable_shared_from_this<StoreLog> {
 public:
  StoreLog(std::unique_ptr<MetadataStore> store, StoreLogOptions options)
      : store_(std::move(store)), options_(std::move(options)), known_(options_.known) {}

  void start() {
    std::thread([self = shared_from_this()] { self->work(); }).detach();
    std::thread([self = shared_from_this()] { self->watch_claim(); }).detach();
  }

  // Nobody is called when it has returned.
  void stop() {
    std::unique_lock lock(mutex_);
    stopping_ = true;
    changed_.notify_all();
    if (changed_.wait_for(lock, kStopTime, [this] { return ended_ == 2; })) return;
    hint_ = {};
    tell_ = {};
    auto open = std::exchange(tasks_, {});
    lock.unlock();
    for (Task& task : open) task(false);
    const std::lock_guard answering(answering_);
    abandoned_ = true;
  }

  template <typename T, typename Work>
  void submit(LogDone<T> done, Work work) {
    const std::lock_guard lock(mutex_);
    tasks_.push_back([this, done = std::move(done), work = std::move(work)](bool open) mutable {
      T answer = open ? work(*this) : closed<T>();
      const std::lock_guard answering(answering_);
      if (!abandoned_) done(std::move(answer));
    });
    changed_.notify_all();
  }

  void watch(std::function<void(Position)> hint) {
    const std::lock_guard lock(mutex_);
    hint_ = std::move(hint);
  }

  void on_leader(std::function<void(LogLeader)> changed) {
    const std::lock_guard lock(mutex_);
    tell_ = std::move(changed);
    told_.reset();
    look_at_ms_ = 0;
    changed_.notify_all();
  }

  // ---- On the worker ----

  // Lets the claim expire, and does not take it again for this long.
  Status stand_aside(std::uint64_t duration_ms) {
    aside_until_ms_ = std::max(aside_until_ms_, net::boottime_ms() + duration_ms);
    lose(0);
    return {};
  }

  Result<ControllerEpoch> campaign(NodeId node, std::uint32_t ttl_ms) {
    const std::uint64_t asked_ms = net::boottime_ms();
    auto head = look_at_head();
    if (!head) return std::unexpected(head.error());
    const StoreClaim before = head->claim;
    const StoreClaim next{.token = Uuid::random().text(),
                          .epoch = before.epoch + 1,
                          .holder = node,
                          .ttl_ms = ttl_ms};
    if (is_free(*head, asked_ms) && asked_ms >= aside_until_ms_) {
      if (before.epoch < last_held_epoch_) {
        return lost_metadata(*store_, "it has controller epoch " + std::to_string(before.epoch) +
                                          ", but previously had epoch " +
                                          std::to_string(last_held_epoch_));
      }
      const std::uint64_t claimed_ms = net::boottime_ms();
      const auto taken = store_->claim(before.token, next);
      if (noted(taken); !taken) {
        claim_again_ms_ = net::boottime_ms() + kClaimPauseMs;
        lose(0);
        return std::unexpected(for_now(taken.error()));
      }
      if (*taken) {
        hold(next, claimed_ms);
        last_held_epoch_ = next.epoch;
        return next.epoch;
      }
    }
    lose(before.holder);
    return std::unexpected(Error{ErrorCode::kNotController,
                                 "node " + std::to_string(before.holder) + " is the controller",
                                 before.holder});
  }

  AppendResult write(Position expected, ControllerEpoch epoch,
                     const std::vector<EntryBytes>& entries) {
    if (entries.empty() || entries.size() > limits::kMaxMetadataAppendEntries) {
      return {AppendOutcome::kNotApplied,
              known_,
              {ErrorCode::kBadArgument, "the append has no entries or too many"}};
    }
    const StoreClaim own = held();
    if (own.token.empty() || own.epoch != epoch)
      return {AppendOutcome::kFenced,
              known_,
              {ErrorCode::kNotController, "the controller epoch is outdated"}};
    const std::uint64_t asked_ms = net::boottime_ms();
    const auto written = store_->append(expected, own.token, entries);
    if (noted(written); !written) {
      const Error why = for_now(written.error());
      if (perhaps_done(why.code)) return {AppendOutcome::kIndeterminate, 0, why};
      if (why.code != ErrorCode::kUnreachable) return {AppendOutcome::kNotApplied, 0, why};
      Error refused{
          .code = ErrorCode::kNoController,
          .message = "the cluster cannot change its metadata at the moment: " + why.message,
          .specific_remedy =
              "Try again when the metadata store is available. Producing and consuming "
              "continue meanwhile."};
      refused.in_vain = written.error().code != ErrorCode::kUnreachable;  // it runs, and says no
      return {AppendOutcome::kNotApplied, 0, refused};
    }
    if (*written) {
      latest_ = entries;
      known_ = expected + entries.size();
      renewed(own, asked_ms);
      hint(known_);
      return {AppendOutcome::kOk, known_, {}};
    }
    const auto head = look_at_head();
    if (!head) return {AppendOutcome::kNotApplied, 0, head.error()};
    if (head->claim.token == own.token)
      return {
          AppendOutcome::kMismatch,
          head->end,
          {ErrorCode::kOutOfSequence, "the append does not start at the end of the metadata log"}};
    lose(head->claim.holder);
    return {AppendOutcome::kFenced,
            head->end,
            {ErrorCode::kNotController, "another node has become the controller"}};
  }

  // Up to where the log is known to go. More of it is found by look(), which tells those who
  // follow.
  Result<std::vector<LogEntry>> entries_from(Position from, std::size_t max_bytes) {
    if (from > known_) {
      const auto head = look_at_head();
      if (!head) return std::unexpected(head.error());
    }
    std::vector<LogEntry> out;
    for (std::size_t bytes = 0; bytes < max_bytes && from + out.size() < known_;) {
      auto some = some_from(from + out.size());
      if (!some) return std::unexpected(for_now(some.error()));
      if (some->empty()) break;
      for (EntryBytes& entry : *some) {
        if (!out.empty() && bytes >= max_bytes) break;
        bytes += entry.size();
        out.push_back({from + out.size(), std::move(entry)});
      }
    }
    if (out.empty() && away_) return std::unexpected(*away_);
    if (!out.empty() || from == known_) return out;
    return fail(ErrorCode::kOffsetOutOfRange,
                "the metadata log has no entry at position " + std::to_string(from));
  }

  // A request of the holder's that was given up may be on its way still: under another token it
  // comes to nothing.
  Result<Position> linear_tail() {
    const StoreClaim own = held();
    if (!own.token.empty()) {
      StoreClaim next = own;
      next.token = Uuid::random().text();
      const std::uint64_t asked_ms = net::boottime_ms();
      const auto taken = store_->claim(own.token, next);
      if (!taken || !*taken) lose(0);
      if (!taken) return std::unexpected(for_now(taken.error()));
      if (*taken) hold(next, asked_ms);
    }
    return committed_tail();
  }

  Result<Position> committed_tail() {
    const auto head = look_at_head();
    if (!head) return std::unexpected(head.error());
    return head->end;
  }

  Status keep(const ImageSnapshotBytes& snapshot) {
    const auto head = look_at_head();
    if (!head) return std::unexpected(head.error());
    if (snapshot.position > head->end)
      return fail(ErrorCode::kBadArgument, "the snapshot is beyond the end of the metadata log");
    if (head->snapshot && *head->snapshot >= snapshot.position) return {};
    Status kept = put_parts(*store_, snapshot, [this] { beat(); });
    if (kept) kept = store_->put_snapshot(snapshot.position);
    return kept ? kept : std::unexpected(for_now(kept.error()));
  }

  Status forget(Position before) {
    const auto head = look_at_head();
    if (!head) return std::unexpected(head.error());
    if (before > head->snapshot.value_or(0))
      return fail(ErrorCode::kBadArgument, "no snapshot covers position " + std::to_string(before));
    for (Position to = head->start; to < before;) {
      to = std::min(before, to + kTrimmedAtOnce);
      if (auto trimmed = store_->trim(to); !trimmed)
        return std::unexpected(for_now(trimmed.error()));
      beat();
    }
    return {};
  }

  Result<std::optional<ImageSnapshotBytes>> snapshot() {
    auto found = store_->get_snapshot();
    return found ? std::move(found) : std::unexpected(for_now(found.error()));
  }

 private:
  // False: the log is being closed.
  using Task = std::move_only_function<void(bool open)>;

  template <typename T>
  static T closed() {
    const Error error{ErrorCode::kShuttingDown, "the metadata log was closed"};
    if constexpr (std::is_same_v<T, AppendResult>)
      return {AppendOutcome::kNotApplied, 0, error};
    else
      return std::unexpected(error);
  }

  void thread_ended() {
    const std::lock_guard lock(mutex_);
    ++ended_;
    changed_.notify_all();
  }

  void work() {
    std::unique_lock lock(mutex_);
    while (!stopping_) {
      if (net::boottime_ms() >= look_at_ms_) {
        lock.unlock();
        look();
        lock.lock();
        look_at_ms_ = net::boottime_ms() + options_.poll_ms;
      } else if (!tasks_.empty()) {
        Task task = std::move(tasks_.front());
        tasks_.pop_front();
        lock.unlock();
        task(true);
        lock.lock();
      } else {
        changed_.wait_for(lock, std::chrono::milliseconds(options_.poll_ms));
      }
    }
    auto open = std::exchange(tasks_, {});
    const StoreClaim held = held_;
    lock.unlock();
    for (Task& task : open) task(false);
    if (!held.token.empty()) (void)store_->claim(held.token, given_back(held));  // or it runs out
    thread_ended();
  }

  Result<std::vector<EntryBytes>> some_from(Position from) {
    if (from == known_ - latest_.size()) return latest_;
    return store_->read(from, static_cast<std::uint32_t>(std::min(kReadAtOnce, known_ - from)));
  }

  // ---- Who may append ----

  static StoreClaim given_back(StoreClaim claim) {
    claim.token = Uuid::random().text();
    claim.holder = 0;
    return claim;
  }

  // Under the mutex, so that what is told is in order.
  void tell(LogLeader leader) {
    if (!tell_ || told_ == leader) return;
    told_ = leader;
    tell_(leader);
  }

  void hold(const StoreClaim& claim, std::uint64_t asked_ms) {
    const std::lock_guard lock(mutex_);
    held_until_ms_ = asked_ms + claim.ttl_ms;
    // The store can take longer to respond than the claim lasts.
    if (net::boottime_ms() >= held_until_ms_) {
      held_ = {};
      return tell({});
    }
    held_ = claim;
    tell({.here = true, .node = options_.node});
    changed_.notify_all();
  }

  void lose(NodeId to) {
    const std::lock_guard lock(mutex_);
    held_ = {};
    tell({.here = false, .node = to});
  }

  StoreClaim held() {
    const std::lock_guard lock(mutex_);
    return held_;
  }

  // A store that does not answer holds up the other thread.
  void watch_claim() {
    std::unique_lock lock(mutex_);
    while (!stopping_) {
      if (held_.token.empty()) {
        changed_.wait(lock);
        continue;
      }
      const std::uint64_t now_ms = net::boottime_ms();
      if (now_ms >= held_until_ms_) {
        held_ = {};
        tell({});
      } else {
        changed_.wait_for(lock, std::chrono::milliseconds(held_until_ms_ - now_ms));
      }
    }
    lock.unlock();
    thread_ended();
  }

  // Whether nobody holds it, or who does has not been heard of for long enough. `asked_ms`: when
  // `head` was asked for; its answer may have taken a while.
  bool is_free(const StoreHead& head, std::uint64_t asked_ms) {
    const StoreClaim& claim = head.claim;
    const bool at_work = seen_.beats != head.beats || seen_.end != head.end;
    if (seen_.claim != claim || at_work) seen_ms_ = net::boottime_ms();
    seen_ = head;
    return claim.holder == 0 || claim.holder == options_.node ||
           asked_ms >= seen_ms_ + claim.ttl_ms;
  }

  void beat() {
    const StoreClaim own = held();
    const std::uint64_t now_ms = net::boottime_ms();
    if (own.token.empty() || now_ms < beat_ms_ + own.ttl_ms / kBeatsPerTtl) return;
    const auto beaten = store_->beat(own.token);
    if (noted(beaten); !beaten || !*beaten) return;
    renewed(own, now_ms);
  }

  // By a beat, or by an append: both show the others that the holder is at work.
  void renewed(const StoreClaim& own, std::uint64_t asked_ms) {
    beat_ms_ = asked_ms;
    const std::lock_guard lock(mutex_);
    if (held_ == own) held_until_ms_ = asked_ms + own.ttl_ms;
  }

  // Now and then: how far the log goes, who holds it.
  void look() {
    beat();
    const std::uint64_t asked_ms = net::boottime_ms();
    const auto head = look_at_head();
    away_ = head ? std::nullopt : std::optional(head.error());
    say_how_it_is();
    // Whoever follows finds out when he reads.
    if (!head && head.error().code == ErrorCode::kDataLoss) return hint(known_ + 1);
    if (!head) return;
    const StoreClaim still_own = held();
    if (!still_own.token.empty() && head->claim.token == still_own.token) return;
    const bool free = is_free(*head, asked_ms),
               may_claim = free && asked_ms >= std::max(claim_again_ms_, aside_until_ms_);
    const NodeId holder = free ? 0 : head->claim.holder;
    if (holder != 0) unwritable_.reset();  // that is another one's business now
    const std::lock_guard lock(mutex_);
    // Without a claim, nothing would end the controller's role if the store hangs.
    if (!std::exchange(held_, {}).token.empty()) tell({});
    tell({.here = may_claim, .node = may_claim ? options_.node : holder});
  }

  // What became of a write.
  void noted(const Result<bool>& written) {
    unwritable_ = written ? std::nullopt : std::optional(written.error());
  }

  Problems problems_of(const std::optional<Error>& trouble) const {
    if (!trouble) return {};
    Problem found(problems::kMetadataStoreFailing,
                  "node " + std::to_string(options_.node) +
                      " cannot use the metadata store: " + trouble->message,
                  trouble->specific_remedy);
    found.nodes = {options_.node};
    found.subject = "database";
    found.tenant = kOperatorsOnly;
    return {found};
  }

  // For the operator, each reason once.
  void say_how_it_is() {
    const std::optional<Error>& trouble = away_ ? away_ : unwritable_;
    std::string reason = trouble ? trouble->message : "";
    std::erase_if(reason,
                  [](char c) { return c >= '0' && c <= '9'; });  // times, ports of one's own
    if (std::exchange(said_, reason) == reason) return;
    if (options_.problems) options_.problems->report("metadata store", problems_of(trouble));
    if (!trouble)
      return log::info("the metadata store is available again", {{"store", store_->name()}});
    if (trouble->code == ErrorCode::kDataLoss) {
      return log::error("the metadata store must be repaired",
                        {{"message", trouble->message}, {"remedy", trouble->remedy()}});
    }
    // The remedies of the codes concern a node and its disk, not a database.
    const std::string_view remedy =
        trouble->specific_remedy.empty()
            ? "Check the database, its log, and the network between it and this node."
            : trouble->remedy();
    log::warn(
        "this node cannot use the metadata store; unless another node can, "
        "metadata changes fail, but producing and consuming continue",
        {{"store", store_->name()}, {"message", trouble->message}, {"remedy", remedy}});
  }

  // It never goes back.
  Result<StoreHead> look_at_head() {
    auto head = store_->head();
    if (!head) return std::unexpected(for_now(head.error()));
    if (head->end < known_) {
      return lost_metadata(*store_, "it ends at version " + std::to_string(head->end) +
                                        ", but previously had version " + std::to_string(known_));
    }
    if (head->claim.holder == kMovedAway) {
      return fail(ErrorCode::kUnreachable,
                  "the metadata has been moved from " + store_->name() + " to another store");
    }
    if (head->end > known_) {
      latest_.clear();
      known_ = head->end;
      hint(known_);
    }
    return head;
  }

  void hint(Position tail) {
    const std::lock_guard lock(mutex_);
    if (hint_) hint_(tail);
  }

  // The worker's.
  const std::unique_ptr<MetadataStore> store_;
  const StoreLogOptions options_;
  Position known_;
  ControllerEpoch last_held_epoch_ = 0;
  std::vector<EntryBytes> latest_;  // up to known_: what was appended here last
  StoreHead seen_;
  std::uint64_t seen_ms_ = 0;  // when that was new
  std::uint64_t beat_ms_ = 0;
  std::uint64_t claim_again_ms_ = 0;
  std::uint64_t aside_until_ms_ = 0;
  std::optional<Error> away_;        // why the last look found nothing
  std::optional<Error> unwritable_;  // why the last write came to nothing
  std::string said_;

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Task> tasks_;
  bool stopping_ = false;
  std::uint64_t look_at_ms_ = 0;
  StoreClaim held_;  // empty token: by somebody else
  std::uint64_t held_until_ms_ = 0;
  std::function<void(Position)> hint_;
  std::function<void(LogLeader)> tell_;
  std::optional<LogLeader> told_;

  int ended_ = 0;  // threads

  std::mutex answering_;
  bool abandoned_ = false;
};

class StoreMetadataLog final : public MetadataLog {
 public:
  StoreMetadataLog(std::shared_ptr<StoreLog> log, std::function<void()> on_closed)
      : log_(std::move(log)), on_closed_(std::move(on_closed)) {
    log_->start();
  }
  ~StoreMetadataLog() override {
    log_->stop();
    if (on_closed_) on_closed_();
  }

  void campaign(NodeId node, std::uint32_t ttl_ms, LogDone<Result<ControllerEpoch>> done) override {
    log_->submit(std::move(done),
                 [node, ttl_ms](StoreLog& log) { return log.campaign(node, ttl_ms); });
  }
  void append(Position expected, ControllerEpoch epoch, std::vector<EntryBytes> entries,
              LogDone<AppendResult> done) override {
    log_->submit(std::move(done), [expected, epoch, entries = std::move(entries)](StoreLog& log) {
      return log.write(expected, epoch, entries);
    });
  }
  void read(Position from, std::size_t max_bytes,
            LogDone<Result<std::vector<LogEntry>>> done) override {
    log_->submit(std::move(done),
                 [from, max_bytes](StoreLog& log) { return log.entries_from(from, max_bytes); });
  }
  void tail(LogDone<Result<Position>> done) override {
    log_->submit(std::move(done), [](StoreLog& log) { return log.linear_tail(); });
  }
  void committed_tail(LogDone<Result<Position>> done) override {
    log_->submit(std::move(done), [](StoreLog& log) { return log.committed_tail(); });
  }
  void put_snapshot(ImageSnapshotBytes snapshot, LogDone<Status> done) override {
    log_->submit(std::move(done),
                 [snapshot = std::move(snapshot)](StoreLog& log) { return log.keep(snapshot); });
  }
  void get_snapshot(LogDone<Result<std::optional<ImageSnapshotBytes>>> done) override {
    log_->submit(std::move(done), [](StoreLog& log) { return log.snapshot(); });
  }
  void trim(Position before, LogDone<Status> done) override {
    log_->submit(std::move(done), [before](StoreLog& log) { return log.forget(before); });
  }
  void watch(std::function<void(Position)> hint) override { log_->watch(std::move(hint)); }
  void on_leader(std::function<void(LogLeader)> changed) override {
    log_->on_leader(std::move(changed));
  }
  void stand_aside(std::uint64_t duration_ms) override {
    log_->submit<Status>([](const Status&) {},
                         [duration_ms](StoreLog& log) { return log.stand_aside(duration_ms); });
  }

 private:
  const std::shared_ptr<StoreLog> log_;
  const std::function<void()> on_closed_;
};

}  // namespace

std::unique_ptr<MetadataLog> open_store_metadata_log(std::unique_ptr<MetadataStore> store,
                                                     StoreLogOptions options,
                                                     std::function<void()> on_closed) {
  return std::make_unique<StoreMetadataLog>(
      std::make_shared<StoreLog>(std::move(store), std::move(options)), std::move(on_closed));
}

}  // namespace andyx::server
