// Decides whether a node may start on data that is older than the previous release's. Storage
// raises the format of such data when it opens it, and the controller raises its feature level.
// Neither step can be undone, and an older node could not follow them. The thread that starts the
// node.
#pragma once

#include "protocol/base/error.h"
#include "server/broker/loop/node.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// Returns kDataDirVersion if this version cannot open the data directory. Returns
// kUnsupportedVersion if the node would hold an upgrade that cannot be held, or if a running peer
// is too old. Changes no file, so call it before storage is opened. For a new or an old directory,
// it blocks while it asks the peers.
Status check_upgrade(Node& node);

// Repeats these checks if the metadata in the open storage is old. A command or a failed start can
// have raised the format already, but the level must not rise while older nodes run.
Status check_upgrade_of_metadata(Node& node);

// Returns kUnsupportedVersion if no node of this version may serve with the image.
Status check_served_level(const Image& image);

}  // namespace andyx::server
