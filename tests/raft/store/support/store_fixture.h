// Stores in tests: opened, written and waited for; their directories copied and damaged.
#pragma once

#include <doctest/doctest.h>
#include <rocksdb/file_system.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <mutex>
#include <random>
#include <string>
#include <vector>

#include "protocol/base/limits.h"
#include "raft/store/raft_store.h"
#include "storage/files/twin_place.h"
#include "tests/integration/support/temp_dir.h"
#include "tests/integration/support/wait_until.h"
#include "tests/storage/files/support/live_copy.h"

namespace andyx::raft::test {

using andyx::test::files_in;
using andyx::test::overwrite;
using andyx::test::read_file;
using andyx::test::write_file;

// Where the second slot of a watermark begins.
inline constexpr std::size_t kSlotBytes = 4096 + limits::kMaxRaftRoundCopyBytes;

class TempDir {
 public:
  using enum andyx::test::TempDir::Where;

  explicit TempDir(andyx::test::TempDir::Where where = kMemory) : root_(where) {
    std::filesystem::create_directory(path());
  }
  std::string path() const { return root_.file("here"); }  // second copies go beside it

 private:
  andyx::test::TempDir root_;
};

inline StoreOptions options_at(const std::string& path) {
  return {.path = path, .identity = {.cluster_id = "c-1", .peer = 7, .disk_id = "d-1"}};
}

inline SharedBytes bytes_of(std::string_view text) {
  return SharedBytes::copy_of({reinterpret_cast<const std::uint8_t*>(text.data()), text.size()});
}

inline std::string text_of(const SharedBytes& bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

// Says where it belongs, and is as long as asked.
inline std::string payload_of(Index index, Term term, std::size_t size) {
  std::string text = std::to_string(index) + "@" + std::to_string(term) + " ";
  for (std::uint64_t state = index * 31 + term; text.size() < size;) {
    state = state * 6364136223846793005ull + 1442695040888963407ull;
    text.push_back(static_cast<char>('a' + (state >> 60)));
  }
  return text;
}

inline Entry entry_at(Index index, Term term, std::size_t size = 20) {
  return {.term = term, .index = index, .data = bytes_of(payload_of(index, term, size))};
}

inline std::vector<Entry> entries_from(Index first, std::size_t count, Term term,
                                       std::size_t size = 20) {
  std::vector<Entry> entries;
  for (Index index = first; index < first + count; ++index) {
    entries.push_back(entry_at(index, term, size));
  }
  return entries;
}

inline SnapshotPtr snapshot_at(Index index, Term term, std::size_t size = 20) {
  return std::make_shared<Snapshot>(
      Snapshot{.meta = {.index = index,
                        .term = term,
                        .conf = {.voters = {1, 2, 7}, .learners = {index}, .auto_leave = true}},
               .data = size == 0 ? SharedBytes() : bytes_of(payload_of(index, term, size))});
}

// Whether they are the same values.
inline bool same(const std::vector<Entry>& a, const std::vector<Entry>& b) {
  return std::ranges::equal(a, b, [](const Entry& x, const Entry& y) {
    return x.index == y.index && x.term == y.term && x.type == y.type &&
           std::ranges::equal(x.data.span(), y.data.span());
  });
}

inline std::unique_ptr<RaftStore> open_or_fail(const StoreOptions& options,
                                               std::shared_ptr<rocksdb::FileSystem> fs = nullptr) {
  auto store = RaftStore::open(options, std::move(fs));
  if (!store) FAIL(store.error().message);
  return std::move(*store);
}

inline Error open_error(const StoreOptions& options,
                        std::shared_ptr<rocksdb::FileSystem> fs = nullptr) {
  auto store = RaftStore::open(options, std::move(fs));
  return store ? Error{ErrorCode::kOk, "opened"} : store.error();
}

inline bool says(const Error& error, std::string_view words) {
  return error.message.find(words) != std::string::npos;
}
inline constexpr std::string_view kWhatToDo = "must rejoin the group as a new peer";

// Counts what was called back; shared with the callbacks.
class Counter {
 public:
  RaftStore::Done one() {
    return [state = state_] {
      const std::lock_guard lock(state->mutex);
      ++state->count;
      state->changed.notify_all();
    };
  }
  void wait(std::size_t count) {
    std::unique_lock lock(state_->mutex);
    REQUIRE(state_->changed.wait_for(lock, std::chrono::seconds(60),
                                     [&] { return state_->count >= count; }));
  }
  std::size_t count() const {
    const std::lock_guard lock(state_->mutex);
    return state_->count;
  }

 private:
  struct State {
    std::mutex mutex;
    std::condition_variable changed;
    std::size_t count = 0;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

inline void write_and_wait(RaftStore& store, StoreWrite write) {
  Counter done;
  store.write(std::move(write), done.one());
  done.wait(1);
}

inline void wait_until(const std::function<bool()>& condition) {
  REQUIRE(andyx::test::wait_until(condition, std::chrono::seconds(60)));
}

// Without its second copies.
inline void copy_as_killed(const std::string& from, const std::string& to) {
  std::filesystem::remove_all(files::copy_path(to));
  if (!files::test::copy_live({{from, to}})) FAIL("the files of " << from << " never stood still");
}

// With them.
inline void copy_both_as_killed(const std::string& from, const std::string& to) {
  if (!files::test::copy_live({{from, to}, {files::copy_path(from), files::copy_path(to)}}))
    FAIL("the files of " << from << " never stood still");
}

// In the tables that have `needle`, in place, as a disk does it; false: none has.
inline bool damage_in(const std::string& directory, const std::string& needle) {
  bool damaged = false;
  for (const std::string& table : files_in(directory, ".sst")) {
    const std::size_t at = read_file(table).find(needle);
    if (at == std::string::npos) continue;
    overwrite(table, at, "damage");
    damaged = true;
  }
  return damaged;
}

// Long forms of slow tests run with ANDYX_TEST_LONG set.
inline bool long_tests() { return std::getenv("ANDYX_TEST_LONG") != nullptr; }

}  // namespace andyx::raft::test
