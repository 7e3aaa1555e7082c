// The objects that make up a backup, and their keys. See docs/internals/backups.md. Pure values,
// which are stored in objects (struct_table.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "server/core/backup/chunk_index.h"
#include "server/core/backup/store_upkeep.h"

namespace andyx::server {

// How current the backup of a compacted log is. Other members follow it, so none can be added.
struct CompactedCopy {
  Offset clean = 0;      // see CompactionMarks
  TimeUs copied_us = 0;  // when the log was last uploaded from its start
  bool operator==(const CompactedCopy&) const = default;
};

// The last chunks of a log, if a later backup is going to replace them with one. No replica evicts
// their batches, so a merge reads only the disk, and never changes a remote range. A node of
// version 0.4.0 drops these fields, which makes the chunks permanent.
struct SmallChunks {
  std::uint32_t count = 0;
  Offset from = 0;
  std::uint64_t bytes = 0;
  TimeUs since_us = 0;  // the start of the hour in which the first one was written
  bool operator==(const SmallChunks&) const = default;
};

// What a backup has of one partition: chunks, and then a tail in bundles.
struct LogBackup {
  PartitionId partition = 0;
  bool has_messages = false;  // false if its topic is not uploaded
  Offset start = 0, end = 0;
  MainEpoch epoch = 0;  // of the last batch
  ChunkSpan chunks{};
  std::uint64_t chunk_bytes = 0;  // from `start` on
  // The tail and the positions are in the bundles of these backups.
  BackupId first_bundle = 0, last_bundle = 0;
  TimeUs tail_began_us = 0;  // 0: the next backup must begin another tail
  std::uint64_t positions_hash = 0;
  Offset local_from = 0;  // a replica needs the batches from here on on its disk
  CompactedCopy compacted{};
  SmallChunks small_chunks{};

  RemoteRange remote() const { return {start, chunks}; }
  bool needs(ObjectId bundle) const {
    return first_bundle <= bundle.backup && bundle.backup <= last_bundle;
  }
  bool operator==(const LogBackup&) const = default;
};

struct Manifest {
  ObjectId image{};
  std::vector<LogBackup> logs{};    // by partition
  std::vector<ObjectId> bundles{};  // in the order in which a restore applies them
  StoreUpkeep upkeep{};

  const LogBackup* find(PartitionId partition) const;
};

// A part of a bundle: batches that continue the tail, or one record of the internal log.
struct BundleSection {
  PartitionId partition = 0;
  std::string batches{}, positions{};
};

struct Bundle {
  std::vector<BundleSection> sections{};
};

// The content of `owner/N`.
struct StoreOwner {
  std::uint64_t number = 0;  // 0: the store has no owner
  std::string cluster{};
  BackupId first_backup = 1;
  TimeUs since_us = 0;
};

// The key of a manifest, so that a listing is enough to show and to expire backups.
struct BackupName {
  ObjectId id{};
  TimeUs time_us = 0;
  BackupId image = 0;  // the backup that stored its metadata
  bool consistent = false;
  bool is_root = false;  // it may need older objects that its predecessor does not

  std::string key() const;
  static std::optional<BackupName> parse(std::string_view key);
  bool operator==(const BackupName&) const = default;
};

inline constexpr const char* kChunkFolder = "chunks/";
inline constexpr const char* kIndexFolder = "indexes/";
inline constexpr const char* kBundleFolder = "bundles/";
inline constexpr const char* kImageFolder = "metadata/";
inline constexpr const char* kManifestFolder = "backups/";
inline constexpr const char* kOwnerFolder = "owner/";

// For bundles and images.
std::string object_key(std::string_view folder, ObjectId id);
// For the last chunk of a span, or its index.
std::string chunk_key(std::string_view folder, const ChunkSpan& span);
// Returns what a key of either kind contains, or nothing for an object of another program.
std::optional<ChunkSpan> parse_object_key(std::string_view folder, std::string_view key);

}  // namespace andyx::server
