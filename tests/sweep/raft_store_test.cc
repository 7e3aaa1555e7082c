// No failed file operation may cost a Raft store an entry, a vote or a snapshot, or make it tell
// the operator to replace the peer.
#include <doctest/doctest.h>

#include <atomic>

#include "protocol/base/try.h"
#include "tests/raft/store/support/store_fixture.h"
#include "tests/sweep/file_faults.h"
#include "tests/sweep/sweep.h"

namespace andyx::test::sweep::raft_store_test {
namespace {

using namespace raft;
using namespace raft::test;

constexpr Index kSnapshotIndex = 4;

class RaftScenario {
 public:
  explicit RaftScenario(std::string directory) : directory_(std::move(directory)) {}

  void run() {
    set_phase("create");
    step("append", [&] { return append_to(10); });
    step("take a snapshot", [&] { return take_snapshot(); });
    set_phase("stop");
    store_.reset();
    set_phase("start");
    step("read after a stop", [&] { return verify(); });
    step("append before a kill", [&] { return append_to(20); });
    directory_ = continue_in_copy(directory_);
    store_.reset();
    set_phase("recover");
    step("read after a kill", [&] { return verify(); });
    step("append after a kill", [&] { return append_to(30); });
    store_.reset();
    set_phase("start");
    step("read after the repair", [&] { return verify(); });
  }

 private:
  void step(const std::string& name, const std::function<Status()>& work) {
    run_step(name, [&]() -> Status {
      if (!store_) ANDYX_TRY(open());
      Status done = work();
      if (!done) store_.reset();
      return done;
    });
  }

  Status open() {
    StoreOptions options = options_at(directory_ + "/raft");
    options.cache_bytes = 0;
    auto opened = RaftStore::open(options);
    ANDYX_TRY(opened);
    set_phase("run");
    store_ = std::move(*opened);
    has_failed_ = false;
    store_->on_failure([this](const Error&) { has_failed_ = true; });
    expect(store_->last_index() >= last_ && store_->initial_state().hard.term >= last_,
           "a write that was done is missing");
    return {};
  }

  Status await_write() {
    await("a write", [&] { return is_done_ || has_failed_; });
    return is_done_ ? Status() : fail(ErrorCode::kStorageFailed, "the store has stopped");
  }

  RaftStore::Done new_write() {
    is_done_ = false;
    return [this] { is_done_ = true; };
  }

  Status append_to(Index last) {
    store_->write({.hard = HardState{.term = last, .vote = 2, .commit = last_},
                   .entries = entries_from(last_ + 1, last - last_, 1)},
                  new_write());
    ANDYX_TRY(await_write());
    last_ = last;
    return {};
  }

  Status take_snapshot() {
    store_->save_snapshot(snapshot_at(kSnapshotIndex, 1), new_write());
    ANDYX_TRY(await_write());
    store_->compact(kSnapshotIndex);
    return {};
  }

  Status verify() const {
    const auto entries = store_->entries(kSnapshotIndex + 1, last_ + 1, UINT64_MAX);
    if (!entries) return fail(ErrorCode::kIo, "the entries are unavailable");
    expect(same(*entries, entries_from(kSnapshotIndex + 1, last_ - kSnapshotIndex, 1)),
           "the entries are wrong");
    expect(store_->initial_state().hard.vote == 2, "the vote is wrong");
    expect(
        text_of(store_->snapshot().value()->data) == text_of(snapshot_at(kSnapshotIndex, 1)->data),
        "the snapshot is wrong");
    return {};
  }

  std::string directory_;
  Index last_ = 0;  // of the last write that was done, and also its term
  std::atomic<bool> is_done_ = false, has_failed_ = false;
  std::unique_ptr<RaftStore> store_;
};

TEST_CASE("a Raft store loses nothing if a file operation fails") {
  sweep_file_faults(
      [](const std::string& directory, std::uint64_t) { RaftScenario(directory).run(); }, 150);
}

}  // namespace
}  // namespace andyx::test::sweep::raft_store_test
