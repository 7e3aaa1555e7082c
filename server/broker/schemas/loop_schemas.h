// The work with schemas that one loop has in progress.
//
// Thread: its loop. BrokerLoop creates it when it is first needed.
#pragma once

#include <set>
#include "server/broker/schemas/batch_validation.h"
#include "server/broker/schemas/node_schemas.h"

namespace andyx::server {

struct LoopSchemas {
  LoopSchemas(CoreLoop& loop, ReadPool& workers)
      : validation(loop, workers), requests(loop, workers) {}

  BatchValidation validation;
  TenantLanes requests;  // to the registry, apart from the batches, which must not wait for them
  std::multiset<std::uint64_t> requesting_sessions;  // one entry for each of those requests
};

}  // namespace andyx::server
