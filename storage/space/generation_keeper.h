// Frees the space of dead batches: it deletes dead generations, punches holes in partly dead ones,
// and empties those for which holes are not enough. It looks only at generations that have changed
// or are wasteful. See "Space" in docs/internals/storage.md. Runs on the reclaimer's thread.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "storage/shard_parts.h"
#include "storage/space/sorted_sources.h"
#include "storage/space/space_ledger.h"
#include "storage/space/table_keeper.h"

namespace andyx::storage {

class GenerationKeeper {
 public:
  GenerationKeeper(const ShardParts& parts, Rest rest, Rest rest_after_copy, TableKeeper& tables,
                   std::size_t generation_bytes)
      : parts_(parts),
        rest_(std::move(rest)),
        rest_after_copy_(std::move(rest_after_copy)),
        tables_(tables),
        generation_bytes_(generation_bytes),
        ledger_(generation_bytes) {}

  // Holes are punched in these even if little is dead.
  void replaced_in(std::set<Generation> generations) { replaced_in_.merge(generations); }

  SortedSources& sorted_sources() { return sorted_sources_; }  // any thread
  // Returns how much a rollover and a flush would allow it to free in those sources.
  std::uint64_t held_bytes() const;

  // These do a bounded amount of work, and return whether more is waiting.
  Result<bool> delete_dead();
  Result<bool> shrink_wasteful();

  // RocksDB is done with the WAL files of this generation and all earlier ones.
  Generation flushed_through() const { return flushed_through_; }

 private:
  void update_ledger();
  void measure(Generation generation);
  std::uint64_t dead_bytes_of(const std::set<Generation>& generations) const;
  Status copy(const std::vector<Generation>& sources);
  Result<bool> punch(Generation generation);
  Status forget(const std::vector<Generation>& generations);
  Status release_originals();
  Status delete_dead_segments();

  const ShardParts parts_;
  const Rest rest_, rest_after_copy_;
  TableKeeper& tables_;
  const std::uint64_t generation_bytes_;
  SpaceLedger ledger_;
  Generation flushed_through_ = 0;
  SortedSources sorted_sources_;
  bool had_room_ = true;
  // These have at most one entry per generation or segment.
  std::set<Generation> replaced_in_;
  std::set<Generation> with_originals_;  // dead, except for the originals of lost batches
  std::map<Generation, std::uint64_t> punched_at_;  // the bytes that it needed then
  std::set<FileNumber> maybe_dead_;
};

}  // namespace andyx::storage
