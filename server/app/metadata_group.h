// A new Raft group of the metadata, of which this node is the only voter: with what Raft's store or
// the shard still has of them (metadata_start.h, metadata_recovery.h). The node does not serve yet.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "server/app/node_storage.h"
#include "server/app/raft_directory.h"
#include "server/core/metadata/image.h"
#include "server/metadata/raft_metadata_log_content.h"
#include "server/metadata/recovered_image.h"
#include "storage/storage_shard.h"

namespace andyx::server {

struct OwnDirectory {
  std::string data_dir;
  NodeId node = 0;
  Uuid disk_id;
  storage::StorageShard& shard;
  NodeStorage& disk;
};

struct FoundMetadata {
  std::shared_ptr<const Image> image;
  ControllerEpoch epoch = 0;  // 0: not known
  enum class Source : std::uint8_t {
    kRaft,
    kCopy,  // the image in the shard: what was decided after it is lost
    kNone,  // nowhere: an image without topics, whose ids lie above all that have logs
  } source = Source::kRaft;
};
// The newest whole image. `held`: of Raft's store, where that can be read.
Result<FoundMetadata> find_metadata(const storage::StorageShard& shard, const Uuid& cluster_id,
                                    const std::optional<MetadataLogContent>& held);

// Above every one that was given, and those of `image`.
std::uint64_t next_group(std::uint64_t last);

// Returns recovered_image(from, as), continued above the versions, epochs and ids that this node
// has seen, because the same image may have been recovered before. Blocks.
std::shared_ptr<const Image> recover_on(const storage::StorageShard& shard, const Image& from,
                                        RecoveredGroup as);

// Makes the store of the new group, then says in the shard that it is the one, then puts it in its
// place. `image`: as recovered_image() made it; `before`: what the directory was a member of.
// Interrupted, it can be done again. Blocks.
Result<Membership> begin_group(const OwnDirectory& own, const std::optional<Membership>& before,
                               const Image& image, ControllerEpoch last_epoch);

std::string counts_of(const Image& image);  // for messages

}  // namespace andyx::server
