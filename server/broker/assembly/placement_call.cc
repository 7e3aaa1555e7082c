// Serves the call with which a partition asks the others of its topic about misplaced keys.
#include <utility>

#include "server/broker/assembly/routing.h"
#include "server/broker/calls/shared_call.h"
#include "server/broker/keys/partition_keys.h"

namespace andyx::server {
namespace {

void report_placement(CoreLoop& here, const PlacementQuery& query, Done<PlacementReport> done) {
  with_partition(here, query.topic, query.partition,
                 [query, respond = std::move(done)](Result<Partition*> found) mutable {
                   ANDYX_TRY_DONE(respond, found);
                   (*found)->keys().report_placement(query, std::move(respond));
                 });
}

}  // namespace

constexpr CallType<PlacementQuery, PlacementReport> kPlacementCall =
    shared_call<CallId::kPlacement>(
        {.awaits_metadata = true, .skips_offline = true, .names_node = false}, report_placement);

}  // namespace andyx::server
