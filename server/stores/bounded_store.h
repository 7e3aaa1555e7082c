// A store whose every call ends within seconds, whatever its driver does: some drivers wait for as
// long as a database hangs. Each call is made on a thread of its own connection; one that takes too
// long is left behind with both, and the next call begins with a new connection.
#pragma once

#include <functional>
#include <memory>

#include "server/stores/metadata_store.h"
#include "server/stores/sql_timeouts.h"

namespace andyx::server {

// `make`: a store that is not connected yet.
std::unique_ptr<MetadataStore> make_bounded_store(
    std::function<std::unique_ptr<MetadataStore>()> make, SqlTimeouts timeouts);

}  // namespace andyx::server
