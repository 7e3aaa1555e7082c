// Ranks the flushed generations by how much of their space is dead. Every operation takes
// logarithmic time. Pure; one thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "storage/index/index_rows.h"

namespace andyx::storage {

class SpaceLedger {
 public:
  struct Space {
    std::uint64_t file_bytes = 0;
    std::uint64_t needed_bytes = 0;  // at least what the live batches would take after a copy

    std::uint64_t dead_bytes() const { return file_bytes - needed_bytes; }
  };
  // `segment_bytes` is what the generation's segments take on disk.
  static Space space_of(const Sealed& sealed, const Usage& usage, std::uint64_t segment_bytes);

  explicit SpaceLedger(std::uint64_t generation_bytes) : generation_bytes_(generation_bytes) {}

  void set(Generation generation, const Space& space);
  void remove(Generation generation);
  bool has(Generation generation) const { return spaces_.contains(generation); }
  const Space& at(Generation generation) const { return spaces_.at(generation); }

  // Ranks ascend with the share that is needed. Rank{} precedes all of them.
  using Rank = std::pair<double, Generation>;
  std::optional<Rank> after(const Rank& rank) const;
  // Returns whether its space must be freed, if others are about to free `freed_bytes`.
  bool is_wasteful(Generation generation, std::uint64_t freed_bytes) const;

 private:
  Rank rank_of(Generation generation) const;

  const std::uint64_t generation_bytes_;
  std::map<Generation, Space> spaces_;
  std::set<Rank> ranks_;
  Space total_;
};

}  // namespace andyx::storage
