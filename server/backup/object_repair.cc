#include "server/backup/object_repair.h"

#include <fmt/format.h>
#include <chrono>
#include <cstdint>
#include <vector>
#include "protocol/base/try.h"
#include "server/backup/backup_calls.h"
#include "server/backup/job_patience.h"
#include "server/base/log.h"
#include "server/broker/loop/node.h"
#include "server/broker/source/stored_objects.h"
#include "server/core/metadata/backup_records.h"

namespace andyx::server {
namespace {

Result<bool> write_object_again(ObjectStore& store, const std::string& key,
                                const SharedBytes& bytes) {
  ANDYX_TRY(put_bytes(store, key, bytes));
  return true;
}

void begin_tails_without(const std::string& bundle_key, Manifest& manifest) {
  const ObjectId bundle = parse_object_key(kBundleFolder, bundle_key).value_or(ChunkSpan{}).last;
  for (LogBackup& log : manifest.logs) {
    if (log.needs(bundle)) log.tail_began_us = 0;
  }
}

}  // namespace

Manifest ObjectRepair::prepare(const StoredBackup& previous) {
  const net::Instant deadline = net::steady_now() + std::chrono::seconds(30);
  Manifest next = previous.manifest;
  for (const DamagedObject& object : verifier_.record().damaged) {
    if (net::steady_now() > deadline || !is_wanted_()) break;
    if (!object.awaits_repair() || !needs_object(node_.remote->cache, previous, object)) continue;
    const Result<bool> is_intact = repair(previous, object, next);
    if (!is_intact) {
      failure_ = is_intact.error();
      failure_->message.insert(0, describe_damage(object) + ", and cannot be written again: ");
    } else if (*is_intact) {
      log::info("a damaged object has been written again", {{"object", object.key}});
      verifier_.mark_intact(object.key);
    }
  }
  return next;
}

// A controller that has not written the previous backup replaces its manifest and image anyway.
Result<bool> ObjectRepair::repair(const StoredBackup& previous, const DamagedObject& object,
                                  Manifest& next) {
  PatientStore store(*node_.remote->store, job_patience(is_wanted_));
  switch (object.kind) {
    case ObjectKind::kManifest:
      return previous.is_own()
                 ? write_object_again(store, object.key, encode_object(previous.manifest))
                 : false;
    case ObjectKind::kImage:
      return previous.is_own() ? write_object_again(store, object.key, previous.encode_image())
                               : false;
    case ObjectKind::kBundle:
      begin_tails_without(object.key, next);
      return false;
    case ObjectKind::kIndex: {
      const auto index = read_stored_index(store, object.chunk);
      ANDYX_TRY(index);
      if (*index) return write_object_again(store, object.key, encode_object(**index));
      return repair_chunk(previous.manifest, object);
    }
    case ObjectKind::kChunk:
      return repair_chunk(previous.manifest, object);
    case ObjectKind::kOwner:
      break;
  }
  return false;
}

// A restored topic shares chunks with its original, and either of them can still have the messages.
Result<bool> ObjectRepair::repair_chunk(const Manifest& manifest, const DamagedObject& object) {
  std::set<PartitionId> different;
  bool is_tiered = false;
  for (const PartitionId id : logs_needing(node_.remote->cache, manifest, object.chunk)) {
    const auto rebuilt = ask_for_rebuild(id, object.chunk);
    ANDYX_TRY(rebuilt);
    if (*rebuilt == ChunkRebuild::kWritten) return true;
    if (*rebuilt == ChunkRebuild::kDifferent) different.insert(id);
    is_tiered = is_tiered || *rebuilt == ChunkRebuild::kTiered;
  }
  restarted_logs_.merge(different);
  if (!is_tiered) return false;
  log::error("a damaged object cannot be uploaded again", {{"object", object.key},
                                                           {"from_offset", object.chunk.from},
                                                           {"to_offset", object.chunk.to - 1}});
  verifier_.mark_lost(object.key);
  return false;
}

Result<ChunkRebuild> ObjectRepair::ask_for_rebuild(PartitionId partition,
                                                   const ChunkSpan& chunk) const {
  constexpr std::uint32_t kRebuildTimeoutMs = 120'000;
  const auto image = node_.controller->image();
  for (const Topic& topic : image->topics_by_id) {
    for (const PartitionRecord& record : topic.partitions()) {
      if (record.partition_id != partition) continue;
      const BackupRequest request{.step = BackupStep::kRebuildChunk,
                                  .logs = {{.partition = partition, .chunks = chunk}}};
      // A main that has been replaced may never respond.
      const auto is_main = [&] {
        const auto current = node_.controller->image();
        const PartitionRecord* const now = current->find_partition(topic.id, record.index);
        return is_wanted_() && now != nullptr && now->main == record.main;
      };
      const auto response =
          call_nodes(node_, {{record.main, request}}, kRebuildTimeoutMs, is_main).at(record.main);
      ANDYX_TRY(response);
      return response->state.rebuild;
    }
  }
  return ChunkRebuild::kDifferent;  // the topic has been deleted
}

Status ObjectRepair::check(const StoredBackup& next, std::vector<DamagedObject>& damaged) {
  std::erase_if(damaged, [&](const DamagedObject& object) {
    if (object.last_backup != 0 || needs_object(node_.remote->cache, next, object)) return false;
    replaced_.push_back(object.key);
    return true;
  });
  const auto waiting = std::ranges::find_if(damaged, &DamagedObject::awaits_repair);
  if (waiting == damaged.end()) return {};
  if (failure_) return std::unexpected(*failure_);
  return fail(ErrorCode::kOverloaded, describe_damage(*waiting) + ", and is not repaired yet",
              "The next backup uploads it again.");
}

void ObjectRepair::finish() {
  for (const std::string& key : std::exchange(replaced_, {})) {
    log::info("new backups no longer need a damaged object", {{"object", key}});
    verifier_.mark_replaced(key);
  }
}

}  // namespace andyx::server
