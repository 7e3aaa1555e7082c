// The rows of the log index. They share the index column family with the rows of the runs, under
// the otherwise unused generation 0. Values; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keys.h"

namespace andyx::storage {

// At level 0, a node is a sealed run. At a higher level, it is a summary of at most kIndexFanOut
// nodes of the level below, which have no gaps between them. A summary has generation 0.
struct IndexNode {
  LogId log = 0;
  std::uint8_t level = 0;
  Run run;
};
inline constexpr std::size_t kIndexFanOut = 32;
inline constexpr std::uint8_t kTopIndexLevel = 4;

// The sums over the runs of one sealed generation.
struct Usage {
  std::uint64_t live_bytes = 0;
  std::uint64_t runs = 0;
  // The value of live_bytes when the generation's files were last known to have no dead batch.
  std::uint64_t erased_at = UINT64_MAX;
};

// The changes that one group commit makes to the index. Removals are applied first.
struct IndexEdit {
  std::vector<IndexNode> removed{}, added{};
  bool prepared = false;   // by LogIndex::prepare()
  Generation through = 0;  // if not 0, `added` completes the index up to this generation
  std::vector<Generation> forgotten{};
  std::map<Generation, std::uint64_t> erased_at{};

  bool empty() const {
    return removed.empty() && added.empty() && through == 0 && forgotten.empty() &&
           erased_at.empty();
  }
};

std::string log_index_prefix();  // of all the following keys

// Nodes are keyed by their end, so that a forward seek finds the one that holds an offset.
std::string node_prefix(LogId log, std::uint8_t level);
std::string node_key(LogId log, std::uint8_t level, Offset end);
std::string encode_node(const Run& run);
std::optional<Run> decode_node(std::string_view key, std::string_view row);

std::string usage_prefix();
std::string usage_key(Generation generation);
std::string encode_usage(const Usage& usage);
bool decode_usage(std::string_view key, std::string_view row, std::map<Generation, Usage>& all);

// Its row has the last generation that is indexed on disk. Without it, no other row is valid.
std::string indexed_through_key();

}  // namespace andyx::storage
