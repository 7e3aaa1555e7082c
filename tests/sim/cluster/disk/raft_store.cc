#include "tests/sim/cluster/disk/raft_store.h"

#include <deque>

#include "protocol/net/threads.h"
#include "tests/sim/cluster/injected_faults.h"

namespace andyx::simulation {
namespace {

class SimulatedRaftStore final : public raft::RaftStore {
 public:
  using Index = raft::Index;
  using Log = raft::MemoryLogStorage;
  template <typename T>
  using Read = std::expected<T, raft::LogFault>;

  SimulatedRaftStore(Device& device, StoredRaftLog& stored)
      : device_(device), stored_(stored), view_(stored.durable), writer_([this] { run(); }) {
    stored_.is_open = true;
  }
  ~SimulatedRaftStore() override {
    is_closing_ = true;
    if (idle_writer_ != nullptr) wake(idle_writer_);
    writer_.join();
    stored_.is_open = false;
  }

  InitialState initial_state() const override { return view_.initial_state(); }
  Index first_index() const override { return view_.first_index(); }
  Index last_index() const override { return view_.last_index(); }
  Read<raft::Term> term(Index index) const override { return view_.term(index); }
  Read<std::vector<raft::Entry>> entries(Index low, Index high,
                                         std::uint64_t max_bytes) const override {
    return view_.entries(low, high, max_bytes);
  }
  Read<raft::SnapshotPtr> snapshot() const override { return view_.snapshot(); }

  raft::Pulse pulse() const override {
    if (!votes_without_waiting) return view_.pulse();
    return {.number = view_.pulse().number, .is_bare = true, .is_latest = true};
  }
  void write(raft::StoreWrite write, Done done) override {
    Task task{.done = std::move(done), .needs_sync = write.sync || write.snapshot};
    for (const raft::Entry& entry : write.entries) task.bytes += entry.encoded_bytes();
    task.change = [written = std::move(write)](Log& log) {
      if (written.hard) log.set_hard_state(*written.hard);
      if (written.pulse) log.set_pulse(*written.pulse);
      if (written.snapshot) log.apply_snapshot(written.snapshot);
      log.append(written.entries);
    };
    submit(std::move(task));
  }
  void save_snapshot(raft::SnapshotPtr snapshot, Done done) override {
    Task task{.done = std::move(done), .needs_sync = true, .bytes = snapshot->data.size()};
    task.change = [saved = std::move(snapshot)](Log& log) {
      log.create_snapshot(saved->meta.index, saved->meta.conf, saved->data);
    };
    submit(std::move(task));
  }
  void compact(Index index) override {
    if (index <= (*snapshot())->meta.index)
      submit({.change = [index](Log& log) { log.compact(index); }});
  }

  void on_failure(std::function<void(Error)> failed) override { failed_ = std::move(failed); }
  std::uint64_t oldest_write_age_ms() const override {
    return queue_.empty() ? 0 : (now() - queue_.front().submitted) / kMs;
  }
  std::uint64_t queued_bytes() const override { return queued_bytes_; }
  std::uint64_t synced_bytes() const override { return synced_bytes_; }

 private:
  using Change = std::function<void(Log&)>;
  struct Task {
    Change change;
    Done done;
    bool needs_sync = false;
    std::uint64_t bytes = 0;
    Time submitted = now();
  };

  void submit(Task task) {
    task.change(view_);
    queued_bytes_ += task.bytes;
    queue_.push_back(std::move(task));
    if (idle_writer_ != nullptr) wake(idle_writer_);
  }

  void run() {
    while (!is_closing_ || !queue_.empty()) {
      if (queue_.empty()) {
        idle_writer_ = current_fiber();
        suspend(std::nullopt);
        idle_writer_ = nullptr;
      } else if (!write_round()) {
        return;
      }
    }
    failed_ = {};  // nobody waits for the remaining changes
    if (!unwritten_.empty()) sync();
  }

  // Both return false if the store has failed.
  bool write_round() {
    const std::size_t tasks = queue_.size();
    bool needs_sync = false;
    for (Task& task : queue_) {
      needs_sync |= task.needs_sync;
      unwritten_.push_back(std::move(task.change));
    }
    if (needs_sync && !sync()) return false;
    for (std::size_t i = 0; i < tasks; ++i) {
      Task task = std::move(queue_.front());
      queue_.pop_front();
      queued_bytes_ -= task.bytes;
      synced_bytes_ += task.bytes;
      if (task.done) task.done();
    }
    return true;
  }
  bool sync() {
    stored_.unsynced = [changes = std::exchange(unwritten_, {})](Log& log) {
      for (const Change& change : changes) change(log);
    };
    const Status synced = device_.sync();
    stored_.settle(synced || device_.rng.one_in(2));
    if (!synced && failed_) failed_(synced.error());
    return synced.has_value();
  }

  Device& device_;
  StoredRaftLog& stored_;
  Log view_;  // includes every submitted change
  std::deque<Task> queue_;
  // Changes that need no sync stay in the process until the next one, so any crash loses them.
  std::vector<Change> unwritten_;
  std::uint64_t queued_bytes_ = 0, synced_bytes_ = 0;
  std::function<void(Error)> failed_;
  bool is_closing_ = false;
  Fiber* idle_writer_ = nullptr;
  net::Thread writer_;
};

}  // namespace

std::unique_ptr<raft::RaftStore> open_simulated_raft_store(Device& device, StoredRaftLog& stored) {
  return std::make_unique<SimulatedRaftStore>(device, stored);
}

}  // namespace andyx::simulation
