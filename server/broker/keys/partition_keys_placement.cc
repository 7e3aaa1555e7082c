// The part of PartitionKeys that deals with keys that are stored in the wrong partition.
#include <algorithm>
#include <utility>

#include "protocol/base/try_done.h"
#include "server/broker/keys/partition_keys.h"
#include "server/broker/log/partition_log.h"

namespace andyx::server {

// Finds the latest message of a key, even if that is a tombstone or belongs to another partition.
struct PartitionKeys::Newest final : KeyLookup {
  explicit Newest(PartitionKeys& owner) : keys_of(owner) {}

  void found(const Ptr& self) override { keys_of.lookups_.confirm(self); }
  void confirmed(const Ptr&) override {
    const KeyRow row = first_row();
    if (row.offset == kNoOffset || row.offset < keys_of.lookups_.start())
      return done(PlacementReport{});
    read_batch_header(
        keys_of.partition_, row.offset,
        [row, respond = std::move(done)](const Result<batch::Header>& header) mutable {
          ANDYX_TRY_DONE(respond, header);
          // Compaction has removed the tombstone, and a gap does not have its time.
          if (row.is_tombstone && header->is_gap()) return respond(PlacementReport{});
          respond(PlacementReport{.has_message = true,
                                  .is_tombstone = row.is_tombstone,
                                  .offset = row.offset,
                                  .append_time_us = header->append_time_us});
        });
  }
  void failed(const Error& error) override { done(std::unexpected(error)); }

  PartitionKeys& keys_of;
  Done<PlacementReport> done;
};

std::uint64_t PartitionKeys::misplaced_messages() const {
  const IndexerCore& index = indexer_.core();
  const Offset end = std::max(index.head().misplaced_to, index.tail().misplaced_to());
  if (!index.has_index() || end <= partition_.core().start_offset()) return 0;
  return std::max<std::uint64_t>(index.head().misplaced,
                                 1);  // Those in the tail are counted later.
}

void PartitionKeys::report_placement(const PlacementQuery& query, Done<PlacementReport> done) {
  const KeyPlacement placement = indexer_.placement();
  const IndexerCore& index = indexer_.core();
  if (!partition_.serving()) return done(std::unexpected(partition_.not_main()));
  if (!misplaced_ || placement.partitions != query.partitions ||
      std::to_underlying(placement.partitioner) != query.partitioner)
    return done(
        fail(ErrorCode::kOverloaded, partition_.describe() + ": its settings have changed"));
  if (partition_.core().start_offset() == partition_.core().end_offset())
    return done(
        PlacementReport{.is_topic_checked = index.has_index() && !index.head().may_be_elsewhere});
  if (!query.key.empty()) {
    const auto newest = std::make_shared<Newest>(*this);
    newest->keys = {query.key};
    newest->done = std::move(done);
    return lookups_.find(newest);
  }
  if (!index.is_ready()) {
    indexer_.work();
    return done(
        fail(ErrorCode::kOverloaded, partition_.describe() + ": the key index is not ready"));
  }
  done(PlacementReport{.misplaced = misplaced_messages(),
                       .misfits = index.head().misfits,
                       .is_topic_checked = !index.head().may_be_elsewhere});
}

// Returns whether it needs another call.
bool PartitionKeys::update_misplaced(bool is_for_request) {
  if (!misplaced_) return false;
  if (!indexer_.core().has_index()) return true;
  if (!indexer_.core().head().may_be_elsewhere) misplaced_->found_clean_before();
  if (partition_.serving() && misplaced_messages() > 0)
    misplaced_->found_misplaced_in(partition_.index());
  if (misplaced_->is_known()) indexer_.set_may_be_elsewhere(!misplaced_->is_clean());
  return misplaced_->update(is_for_request);
}

void PartitionKeys::release_misplaced() {
  // Without the index, producers can store keys anywhere, so a later index must not inherit the
  // result.
  if (misplaced_ && (misplaced_.use_count() == 1 || !partition_.topic().effective.key_index ||
                     !partition_.loop().image().find_topic(partition_.topic_id())))
    partition_.loop_logs().misplaced_keys.erase(partition_.topic_id());
  misplaced_.reset();
}

void PartitionKeys::find_if_placed(const std::shared_ptr<KeyLookup>& lookup,
                                   std::uint64_t until_ms) {
  constexpr std::uint64_t kAwaitSurveyMs = 1'000;
  if (!misplaced_ || lookup->keys.empty() || !partition_.serving()) return lookups_.find(lookup);
  if (update_misplaced(true)) partition_.watch();
  if (misplaced_->is_clean()) return lookups_.find(lookup);
  if (misplaced_->is_known()) {
    const bool is_history =
        lookup->history_from && !partition_.topic().effective.compaction.enabled();
    return misplaced_->check(partition_.index(), lookup->keys, is_history,
                             [this, keep = partition_.shared_from_this(), asked = misplaced_,
                              lookup](const Status& placed) {
                               if (asked != misplaced_)
                                 return lookup->failed(partition_.not_main());
                               placed ? lookups_.find(lookup) : lookup->failed(placed.error());
                             });
  }
  const std::uint64_t now_ms = partition_.loop().net_loop().now_ms();
  if (until_ms == 0) until_ms = now_ms + kAwaitSurveyMs;
  if (now_ms >= until_ms)
    return lookup->failed(indexer_.core().is_ready() ? misplaced_->why_unknown()
                                                     : lookups_.index_not_ready());
  indexer_.work();
  unplaced_.emplace_back(lookup, until_ms);
  start_ticking();
}

}  // namespace andyx::server
