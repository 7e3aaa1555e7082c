// The object store in a directory, which several nodes can share. Each object is a file.
#pragma once

#include <chrono>

#include "server/objects/object_store.h"

namespace andyx::server::objects {

// Never creates `directory`, because its absence can mean that a file system is not mounted. A
// call fails if it makes no progress for `timeout`.
std::unique_ptr<ObjectStore> open_directory_store(std::string directory,
                                                  std::chrono::milliseconds timeout);

}  // namespace andyx::server::objects
