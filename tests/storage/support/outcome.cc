#include "tests/storage/support/outcome.h"

#include <signal.h>
#include <sys/wait.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <optional>

#include "storage/rocksdb_shard.h"
#include "tests/spawn_self.h"
#include "tests/storage/support/test_batches.h"

namespace andyx::storage::test {

namespace {

// Reads all that can be read; how many messages cannot. Nothing: something else is wrong.
std::optional<Offset> count_lost(StorageShard& shard, LogId log, const Expected& expected) {
  Offset lost = 0, from = 0;
  while (from < expected.end) {
    const auto end = read_all(shard, log, from, expected.payload_bytes);
    if (end) return *end == expected.end ? std::optional(lost) : std::nullopt;
    const Error& error = end.error();
    if (error.code != ErrorCode::kCorrupt || error.go_on_at <= from) {
      std::fprintf(stderr, "read: %s\n", error.message.c_str());
      return std::nullopt;
    }
    // It can have been merged with the range that ends at `from`, which is already counted.
    for (const LostStretch& stretch : shard.lost()) {
      if (stretch.log == log && stretch.to == error.go_on_at)
        lost += stretch.to - std::max(stretch.from, from);
    }
    from = error.go_on_at;
  }
  return lost;
}

}  // namespace

Outcome outcome_of(const std::string& directory, const Expected& expected, Offset* lost) {
  auto shard =
      open_rocksdb_shard({.directory = directory, .generation_bytes = expected.generation_bytes});
  if (!shard) {
    const ErrorCode code = shard.error().code;
    const bool named =
        code == ErrorCode::kDataLoss || code == ErrorCode::kCorrupt || code == ErrorCode::kIo;
    std::fprintf(stderr, "open: %s\n", shard.error().message.c_str());
    return named ? Outcome::kRefused : Outcome::kOtherError;
  }
  Offset all = 0;
  for (LogId log = 1; log <= 2; ++log) {
    const auto state = (*shard)->log_state(log);
    if (!state || state->end_offset != expected.end) return Outcome::kShort;
    const auto missing = count_lost(**shard, log, expected);
    if (!missing) {
      const std::string stopped = (*shard)->status().state;
      return stopped.contains("Corruption") && stopped.contains(".sst") ? Outcome::kStopped
                                                                        : Outcome::kOtherError;
    }
    all += *missing;
  }
  if (lost != nullptr) *lost = all;
  return all == 0 ? Outcome::kWhole : Outcome::kNamed;
}

Outcome outcome_in_child(const std::string& directory, const Expected& expected) {
  andyx::test::SecondProcess child({"--outcome", directory, std::to_string(expected.end),
                                    std::to_string(expected.payload_bytes),
                                    std::to_string(expected.generation_bytes)});
  const int status = child.wait();
  if (WIFEXITED(status)) return static_cast<Outcome>(WEXITSTATUS(status));
  return WTERMSIG(status) == SIGABRT ? Outcome::kAborted : Outcome::kOtherError;
}

int run_outcome(char** arguments) {
  return static_cast<int>(
      outcome_of(arguments[0], {.end = std::strtoull(arguments[1], nullptr, 10),
                                .payload_bytes = std::strtoull(arguments[2], nullptr, 10),
                                .generation_bytes = std::strtoull(arguments[3], nullptr, 10)}));
}

}  // namespace andyx::storage::test
