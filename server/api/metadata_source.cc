#include "server/api/metadata_source.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "protocol/base/limits.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/session/session.h"
#include "server/metadata/image_backup.h"

namespace andyx::server {
namespace {

// Runs `work(pulls, done)` on the control loop of a node that has the metadata log.
template <typename T, typename Work>
void with_pulls(Session& session, Done<T> done, Work work) {
  on_control_loop(
      session.loop(), [done = std::move(done), work = std::move(work)](Result<Node*> node) mutable {
        if (!node) return done(std::unexpected(node.error()));
        if (const auto& pulls = (*node)->metadata_pulls) return work(*pulls, std::move(done));
        done(fail(ErrorCode::kNotController, "node " + std::to_string((*node)->config.node_id) +
                                                 " does not store the metadata log"));
      });
}

// On the control loop.
Result<MetadataPulls::Part> backup_part(Node& node, Position version, std::size_t offset) {
  if (version == 0) {
    const auto image = node.controller->image();
    const SharedBytes file = backup_of(*image, net::wall_time_us());
    node.backup =
        std::make_shared<const std::vector<std::uint8_t>>(file.data(), file.data() + file.size());
    node.backup_version = image->position;
  } else if (node.backup == nullptr || node.backup_version != version ||
             offset >= node.backup->size()) {
    return fail(ErrorCode::kOffsetOutOfRange,
                "the backup of metadata version " + std::to_string(version) +
                    " is no longer available on this node",
                "Start the backup again from the beginning.");
  }
  const std::size_t size = std::min(limits::kMaxMetadataPartBytes, node.backup->size() - offset);
  MetadataPulls::Part part{node.backup_version, node.backup, offset, size};
  if (offset + size == node.backup->size()) node.backup.reset();
  return part;
}

}  // namespace

void pull_metadata(FromNode admitted, Position from, std::size_t max_bytes, std::uint32_t wait_ms,
                   Done<MetadataPulls::Entries> done) {
  with_pulls(admitted.session(), std::move(done),
             [from, max_bytes, wait_ms](MetadataPulls& pulls, Done<MetadataPulls::Entries> pulled) {
               pulls.pull(from, max_bytes, wait_ms, std::move(pulled));
             });
}

void pull_snapshot(FromNode admitted, Position version, std::size_t offset, std::size_t max_bytes,
                   Done<MetadataPulls::Part> done) {
  with_pulls(admitted.session(), std::move(done),
             [version, offset, max_bytes](MetadataPulls& pulls, Done<MetadataPulls::Part> pulled) {
               pulls.part(version, offset, max_bytes, std::move(pulled));
             });
}

void read_backup(Admitted<Action::kMetadataBackup> admitted, Position version, std::size_t offset,
                 Position at_least, Done<MetadataPulls::Part> done) {
  CoreLoop& here = admitted.loop();
  const bool begins = version == 0;
  after_image(here, begins ? at_least : 0,
              [&here, version, offset = begins ? 0 : offset,
               done = std::move(done)](const Status& known) mutable {
                if (!known) return done(std::unexpected(known.error()));
                on_control_loop(
                    here, [version, offset, done = std::move(done)](Result<Node*> node) mutable {
                      if (!node) return done(std::unexpected(node.error()));
                      done(backup_part(**node, version, offset));
                    });
              });
}

}  // namespace andyx::server
