#include "server/backup/backup_calls.h"

#include <fmt/format.h>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>
#include "server/backup/backups.h"
#include "server/backup/chunk_rebuild.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/shared_call.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/backup/object_encoding.h"

namespace andyx::server {
namespace {

void serve_backup_call(CoreLoop& here, const BackupRequest& request, Done<BackupResponse> done) {
  const Node& node = here.node();
  if (!node.backups)
    return done(fail(ErrorCode::kBadArgument,
                     fmt::format("node {} has no object store", node.config.node_id),
                     "Start every node with the same --object-store."));
  if (request.step == BackupStep::kRebuildChunk)
    return serve_chunk_rebuild(here, request, std::move(done));
  if (request.step == BackupStep::kPendingBytes) {
    done = [&node, respond = std::move(done)](Result<BackupResponse> response) mutable {
      if (response) response->state.reader_failures = reader_failures_of(node);
      respond(std::move(response));
    };
  }
  if (request.step <= BackupStep::kPendingBytes)
    return node.backups->agent().handle(here, request, std::move(done));
  node.backups->controller().handle(request, std::move(done));
}

}  // namespace

CallType<BackupRequest, BackupResponse> backup_call(std::uint32_t timeout_ms) {
  return {{.response = protocol::Body::CoordinatorReply, .timeout_ms = timeout_ms},
          serve_backup_call,
          [](flatbuffers::FlatBufferBuilder& builder, const BackupRequest& request) {
            const SharedBytes bytes = encode_object(request);
            return write_bytes_frame(builder, protocol::Body::BackupCall, as_text(bytes.span()));
          },
          [](const protocol::Frame& frame, const BackupRequest&) {
            return decode_object<BackupResponse>(carried_bytes(frame.body()));
          }};
}

BackupResponses call_nodes(Node& node, std::map<NodeId, BackupRequest> requests,
                           std::uint32_t timeout_ms, const std::function<bool()>& is_wanted) {
  CoreLoop& loop = *node.loops.front();
  std::map<NodeId, net::Promise<Result<BackupResponse>>> promises;
  for (auto& entry : requests) {
    loop.net_loop().post([&loop, timeout_ms, to = entry.first, request = std::move(entry.second),
                          promise = promises[entry.first]]() mutable {
      ask_node(loop, backup_call(timeout_ms), to, std::move(request),
               [promise](Result<BackupResponse> response) { promise.set(std::move(response)); });
    });
  }
  const net::Instant deadline = net::steady_now() + std::chrono::milliseconds(timeout_ms);
  BackupResponses responses;
  for (const auto& [to, promise] : promises) {
    bool has_responded = promise.wait_for({});
    while (!has_responded && is_wanted() && net::steady_now() < deadline)
      has_responded = promise.wait_for(std::chrono::milliseconds(100));
    responses[to] = has_responded ? promise.get()
                                  : fail(ErrorCode::kTimedOut,
                                         fmt::format("node {} has not responded in time", to),
                                         "Run andyx-cli cluster status.");
  }
  return responses;
}

std::vector<NodeId> online_brokers(const Image& image) {
  std::vector<NodeId> brokers;
  for (const NodeRecord& node : image.nodes) {
    if (node.alive && (node.roles & kBrokerRole) != 0) brokers.push_back(node.id);
  }
  return brokers;
}

}  // namespace andyx::server
