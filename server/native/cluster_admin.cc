// What an operator changes about the cluster. Each is a wish to the controller, from any node.
#include "server/api/operate.h"
#include "server/base/log.h"
#include "server/broker/session.h"
#include "server/core/cluster/cluster_status.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

StatusDone then_tell(Reply reply) {
  return [reply = std::move(reply)](const Status& status) mutable {
    // Copies that lag may lag for long: the operator decides whether to wait for them.
    if (!status && status.error().code == ErrorCode::kNotInSync)
      return reply.refuse(status.error());
    reply.outcome(status);
  };
}

// The name of the topic; kBadArgument where no node is named.
Result<TopicName> check_target(const flatbuffers::String& topic, NodeId to) {
  auto name = TopicName::parse(topic.string_view());
  if (!name || to != 0) return name;
  return fail(ErrorCode::kBadArgument, "no target node was specified",
              "Specify the id of a node. Node ids start at 1.");
}

}  // namespace

void handle(Session& session, const protocol::NodeRemove& body, Reply reply) {
  propose(session, RemoveNodeCommand{.node_id = body.node_id()}, then_tell(std::move(reply)));
}

void handle(Session& session, const protocol::NodeDrain& body, Reply reply) {
  const NodeId node = body.node_id();
  if (const std::string why = body.on() ? why_not_emptied(session.image(), node) : ""; !why.empty())
    log::warn("a node was marked for draining, but " + why, {{"node", node}});
  propose(session, DrainNodeCommand{.node_id = node, .on = body.on()}, then_tell(std::move(reply)));
}

void handle(Session& session, const protocol::NodeReplace& body, Reply reply) {
  propose(session, AllowReplacementCommand{body.node_id(), body.accept_data_loss()},
          then_tell(std::move(reply)));
}

void handle(Session& session, const protocol::BalancePause& body, Reply reply) {
  propose(session, PauseBalancingCommand{.on = body.paused()}, then_tell(std::move(reply)));
}

void handle(Session& session, const protocol::PartitionMove& body, Reply reply) {
  auto topic = check_target(*body.topic(), body.to());
  if (!topic) return reply.error(topic.error());
  propose(session,
          PartitionMove{.topic = std::move(*topic),
                        .partition = body.partition(),
                        .from = body.from(),
                        .to = body.to()},
          then_tell(std::move(reply)));
}

void handle(Session& session, const protocol::PartitionElect& body, Reply reply) {
  auto topic = check_target(*body.topic(), body.to());
  if (!topic) return reply.error(topic.error());
  propose(session,
          PartitionElect{.topic = std::move(*topic),
                         .partition = body.partition(),
                         .to = body.to(),
                         .forced = body.accept_data_loss()},
          then_tell(std::move(reply)));
}

}  // namespace andyx::server
