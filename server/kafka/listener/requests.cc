#include "server/kafka/listener/requests.h"

#include <algorithm>
#include <array>
#include <type_traits>
#include <utility>

#include <fmt/format.h>

#include "server/base/log.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/broker_departures.h"
#include "server/kafka/data/handlers.h"
#include "server/kafka/groups/handlers.h"
#include "server/kafka/listener/sasl.h"
#include "server/kafka/names.h"
#include "server/kafka/share/handlers.h"
#include "server/kafka/transactions/handlers.h"

namespace andyx::server::kafka {
namespace {

void api_versions(const PendingRequestPtr& pending, const wire::ApiVersionsRequest& request);

// Only its type is used.
template <typename Pointer, typename Request>
Request request_of(void (*handler)(Pointer, Request));

template <auto handler>
constexpr ServedApi serve(std::int16_t first_version, std::int16_t last_version,
                          RequestClass request_class = RequestClass::kThrottled) {
  using Request = std::remove_cvref_t<decltype(request_of(handler))>;
  return {Request::kApi, first_version, last_version, request_class,
          [](const PendingRequestPtr& pending, wire::Reader& reader) -> Status {
            Request request;
            reader.start(Request::kApi);
            decode(reader, request);
            Status decoded = reader.status();
            if (decoded) handler(pending, std::move(request));
            return decoded;
          }};
}

// In the order of their keys.
constexpr auto kServedApis = std::to_array<ServedApi>({
    serve<produce>(3, 13, RequestClass::kProduce),
    serve<fetch>(4, 18),
    serve<list_offsets>(1, 11),
    serve<metadata>(0, 13),
    serve<offset_commit>(2, 10, RequestClass::kExempt),
    serve<offset_fetch>(1, 10, RequestClass::kExempt),
    serve<find_coordinator>(0, 6, RequestClass::kExempt),
    serve<join_group>(0, 9, RequestClass::kExempt),
    serve<heartbeat>(0, 4, RequestClass::kExempt),
    serve<leave_group>(0, 5, RequestClass::kExempt),
    serve<sync_group>(0, 5, RequestClass::kExempt),
    serve<describe_groups>(0, 6),
    serve<list_groups>(0, 5),
    serve<sasl_handshake>(0, 1, RequestClass::kHandshake),
    serve<api_versions>(0, 5, RequestClass::kHandshake),
    serve<create_topics>(2, 7),
    serve<delete_topics>(1, 6),
    serve<delete_records>(0, 2),
    serve<init_producer_id>(0, 5),
    serve<offset_for_leader_epoch>(2, 4),
    serve<add_partitions_to_txn>(0, 3),
    serve<add_offsets_to_txn>(0, 4),
    serve<end_txn>(0, 5),
    serve<write_txn_markers>(1, 2),
    serve<txn_offset_commit>(0, 6),
    serve<describe_acls>(1, 3),
    serve<create_acls>(1, 3),
    serve<delete_acls>(1, 3),
    serve<describe_configs>(1, 4),
    serve<alter_configs>(0, 2),
    serve<alter_replica_log_dirs>(1, 2),
    serve<describe_log_dirs>(1, 4),
    serve<sasl_authenticate>(0, 2, RequestClass::kHandshake),
    serve<create_partitions>(0, 3),
    serve<create_delegation_token>(1, 3),
    serve<renew_delegation_token>(1, 2),
    serve<expire_delegation_token>(1, 2),
    serve<describe_delegation_token>(1, 3),
    serve<delete_groups>(0, 2),
    serve<elect_leaders>(0, 2),
    serve<incremental_alter_configs>(0, 1),
    serve<alter_partition_reassignments>(0, 1),
    serve<list_partition_reassignments>(0, 0),
    serve<offset_delete>(0, 0),
    serve<describe_client_quotas>(0, 1),
    serve<alter_client_quotas>(0, 1),
    serve<describe_user_scram_credentials>(0, 0),
    serve<alter_user_scram_credentials>(0, 0),
    serve<describe_quorum>(0, 2),
    serve<update_features>(0, 2),
    serve<describe_cluster>(0, 2),
    serve<describe_producers>(0, 0),
    serve<describe_transactions>(0, 0),
    serve<list_transactions>(0, 2),
    serve<consumer_group_heartbeat>(0, 1, RequestClass::kExempt),
    serve<consumer_group_describe>(0, 1),
    serve<list_config_resources>(0, 1),
    serve<describe_topic_partitions>(0, 0),
    serve<share_group_heartbeat>(1, 1, RequestClass::kExempt),
    serve<share_group_describe>(1, 1),
    serve<share_fetch>(1, 2),
    serve<share_acknowledge>(1, 2, RequestClass::kExempt),
    serve<describe_share_group_offsets>(0, 1),
    serve<alter_share_group_offsets>(0, 0),
    serve<delete_share_group_offsets>(0, 0),
});
static_assert(std::ranges::all_of(kServedApis, [](const ServedApi& served) {
  return served.last_version <= served.api.last_version;
}));

// Clients choose their protocols by these levels, which cannot be changed. The metadata version is
// that of Kafka 4.0, because tools fail on a version that is newer than they are.
constexpr auto kFeatureLevels =
    std::to_array<std::pair<const char*, std::int16_t>>({{"group.version", 1},
                                                         {"metadata.version", 25},
                                                         {"share.version", 1},
                                                         {"transaction.version", 2}});

wire::ApiVersionsResponse supported_versions() {
  wire::ApiVersionsResponse response{.finalized_features_epoch = 1};
  for (const auto& [name, level] : kFeatureLevels) {
    response.supported_features.push_back({name, level, level});
    response.finalized_features.push_back({name, level, level});
  }
  for (const ServedApi& served : kServedApis) {
    // Older librdkafka stops compressing unless Produce starts at version 0 (KAFKA-18659).
    const bool from_zero = served.api.key == wire::ProduceRequest::kApi.key;
    response.api_keys.push_back({.api_key = served.api.key,
                                 .min_version = from_zero ? std::int16_t{0} : served.first_version,
                                 .max_version = served.last_version});
  }
  return response;
}

// From version 5 on, a client can name the node that it expects at this address (KIP-1242).
bool expects_other_node(const wire::ApiVersionsRequest& request, const CoreLoop& loop) {
  return request.cluster_id && request.node_id >= 0 &&
         (*request.cluster_id != cluster_id_text(loop.image()) ||
          std::cmp_not_equal(request.node_id, loop.node().config.node_id));
}

void api_versions(const PendingRequestPtr& pending, const wire::ApiVersionsRequest& request) {
  log::debug("Kafka client connected", {{"peer", pending->session()->peer()},
                                        {"client", pending->client_id()},
                                        {"software", request.client_software_name},
                                        {"version", request.client_software_version}});
  pending->state<ClientSoftware>() =
      ClientSoftware::of(request.client_software_name, request.client_software_version);
  if (!expects_other_node(request, pending->loop())) return pending->respond(supported_versions());
  pending->respond(wire::ApiVersionsResponse{.error_code = wire::ErrorCode::kRebootstrapRequired});
}

// Many responses have no error code that clients retry, so a connection that exceeds its user's
// quota is closed, as in Kafka. Produce gets a response, which tells that nothing was stored.
Status check_connection_quota(const ServedApi& api, Usage& usage) {
  if (api.request_class == RequestClass::kHandshake ||
      api.request_class == RequestClass::kProduce || !usage.counts())
    return {};
  return usage.enter(Place{});
}

}  // namespace

const ServedApi* find_api(std::int16_t key) {
  const auto found =
      std::ranges::find(kServedApis, key, [](const ServedApi& served) { return served.api.key; });
  return found == kServedApis.end() ? nullptr : &*found;
}

Status start_request(const ServedApi& api, const PendingRequestPtr& pending, wire::Reader& reader) {
  const std::int16_t version = pending->version();
  if (version >= api.first_version && version <= api.last_version) {
    if (auto within = check_connection_quota(api, pending->session()->usage()); !within)
      return within;
    Status started = api.start(pending, reader);
    if (started) return started;
    return fail(ErrorCode::kBadFrame,
                fmt::format("the {} request of version {} is malformed: {}", api.api.name, version,
                            started.error().message),
                kMalformedRemedy);
  }
  if (api.api.key != wire::ApiVersionsRequest::kApi.key) {
    return fail(ErrorCode::kUnsupportedVersion,
                fmt::format("version {} of {} is not supported, only versions {} to {}", version,
                            api.api.name, api.first_version, api.last_version),
                "Let the client negotiate versions with ApiVersions, or upgrade it.");
  }
  // The client reads this in version 0, and then asks again in a version that is listed.
  wire::ApiVersionsResponse response = supported_versions();
  response.error_code = wire::ErrorCode::kUnsupportedVersion;
  pending->send(encode(response, 0));
  return {};
}

}  // namespace andyx::server::kafka
