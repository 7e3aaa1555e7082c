// Serves the key requests and conditional writes of a partition, and owns its key index. A
// partition creates it when it first needs it, so that other topics pay nothing for keys.
//
// Thread: the partition's loop, on which all callbacks run, possibly immediately. Owned by
// Partition.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <unordered_map>

#include "server/broker/keys/index_health.h"
#include "server/broker/keys/key_lookups.h"
#include "server/broker/keys/key_read.h"
#include "server/broker/keys/misplaced_keys.h"
#include "server/broker/log/append_request.h"

namespace andyx::server {

class PartitionKeys {
 public:
  PartitionKeys(PartitionLog& partition, CursorLog& cursor_log);
  ~PartitionKeys();

  // Results and rejections are linearizable. kBadArgument: the topic has no index, or the key
  // belongs to another partition. kNotMain, kOverloaded and kTransactionBusy can be retried.
  void read(KeyReadRequest request, Done<KeyMessages> done);
  // Checks the conditions and the placement of the keys, and then passes the batch on. Batches
  // without conditions keep their order.
  void produce(AppendRequest request, MemoryCharge memory, AppendDone done);
  void report_placement(const PlacementQuery& query, Done<PlacementReport> done);

  const KeyIndexer& indexer() const { return indexer_; }
  const IndexHealth& health() const { return health_; }

  // ---- For Partition.
  void settings_changed();
  void appended(const batch::Header& header, const SharedBytes& batch);
  void committed();
  void rolled_back(Offset from);
  void log_replaced();
  void start_advanced();
  void expire_below(Offset offset);  // The keys expire, although their messages may remain.
  void disk_changed();
  bool every_second(std::size_t& reads_left);  // Returns whether it needs another call.
  void fail_all(const Error& error);
  void close();

  // ---- For its parts.
  void index_changed();
  void start_ticking();  // Checks the time limits, for as long as any request waits.

 private:
  struct Read;
  struct Write;
  struct Newest;

  void find_if_placed(const std::shared_ptr<KeyLookup>& lookup, std::uint64_t until_ms = 0);
  bool update_misplaced(bool is_for_request);
  void release_misplaced();
  std::uint64_t misplaced_messages() const;
  void start_write(const std::shared_ptr<KeyLookup>& write);
  void append(Write& write);
  bool holds_writes();
  void release_writes();
  void wake_watchers(bool all);
  void tick();

  PartitionLog& partition_;
  KeyIndexer indexer_;
  IndexHealth health_{partition_, indexer_};
  KeyLookups lookups_;
  std::shared_ptr<MisplacedKeys>
      misplaced_;  // null unless the topic has an index and several partitions
  // Each of these belongs to an admitted request.
  std::deque<std::shared_ptr<KeyLookup>> held_writes_;  // See holds_writes().
  std::unordered_multimap<std::uint64_t, std::shared_ptr<KeyLookup>> watchers_;  // by hash
  std::vector<std::shared_ptr<KeyLookup>> woken_;
  std::vector<std::pair<std::shared_ptr<KeyLookup>, std::uint64_t>>
      unplaced_;  // with their time limits
  std::uint64_t watchers_revision_ = 0, next_expiry_ms_ = UINT64_MAX;
  // The keys of the batch that is being passed on, so that it is decompressed only once.
  const std::uint8_t* listed_batch_ = nullptr;
  KeyBatch listed_keys_;
  std::shared_ptr<bool> ticking_;
  bool is_continuing_ = false;
};

}  // namespace andyx::server
