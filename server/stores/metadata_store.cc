#include "server/stores/metadata_store.h"

#include <algorithm>

namespace andyx::server {

Status put_parts(MetadataStore& store, const ImageSnapshotBytes& snapshot,
                 const std::function<void()>& between) {
  for (std::size_t part = 0; part <= snapshot.bytes.size() / kSnapshotPartBytes; ++part) {
    const auto from =
        snapshot.bytes.begin() + static_cast<std::ptrdiff_t>(part * kSnapshotPartBytes);
    const auto size = std::min<std::ptrdiff_t>(kSnapshotPartBytes, snapshot.bytes.end() - from);
    if (auto put = store.put_part(snapshot.position, part, {from, from + size}); !put) return put;
    between();
  }
  return {};
}

std::string MetadataStore::manual_repair() const {
  return "Stop all metadata nodes. Then, on the node with the highest version, run: "
         "andyx-server metadata copy --from kept --to STORE --force";
}

std::unexpected<Error> lost_metadata(const MetadataStore& store, const std::string& evidence) {
  return fail(ErrorCode::kDataLoss, store.name() + " has lost committed metadata: " + evidence,
              store.manual_repair());
}

}  // namespace andyx::server
