// The metadata of this node for others: its log, for nodes that run no Raft peer, and its image, as
// a backup.
//
// Called on the session's loop. `done` on the control loop, or there.
#pragma once

#include <cstddef>
#include <cstdint>

#include "server/api/admission.h"
#include "server/cluster/metadata_pulls.h"
#include "server/runtime/done.h"

namespace andyx::server {

// As MetadataPulls has them. kNotController: this node has no log.
void pull_metadata(FromNode admitted, Position from, std::size_t max_bytes, std::uint32_t wait_ms,
                   Done<MetadataPulls::Entries> done);
void pull_snapshot(FromNode admitted, Position version, std::size_t offset, std::size_t max_bytes,
                   Done<MetadataPulls::Part> done);

// `version` 0 begins a new one, as soon as this node knows the metadata up to `at_least`; others go
// on with the one that was begun last. kOffsetOutOfRange: that is gone.
void read_backup(Admitted<Action::kMetadataBackup> admitted, Position version, std::size_t offset,
                 Position at_least, Done<MetadataPulls::Part> done);

}  // namespace andyx::server
