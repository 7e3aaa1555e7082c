// What an operator changes about the cluster. Each is a wish to the controller, from any node.
#include "server/api/operate.h"
#include "server/api/upgrade.h"
#include "server/broker/session/session.h"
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

}  // namespace

void handle(Admitted<Action::kClusterRemove> admitted, const protocol::NodeRemove& body,
            Reply reply) {
  remove_node(std::move(admitted), body.node_id(), then_tell(std::move(reply)));
}

void handle(Admitted<Action::kClusterDrain> admitted, const protocol::NodeDrain& body,
            Reply reply) {
  drain_node(std::move(admitted), body.node_id(), body.on(), then_tell(std::move(reply)));
}

void handle(Admitted<Action::kClusterDemote> admitted, const protocol::NodeDemote& body,
            Reply reply) {
  demote_node(std::move(admitted), body.node_id(), body.on(), then_tell(std::move(reply)));
}

void handle(Admitted<Action::kClusterReplace> admitted, const protocol::NodeReplace& body,
            Reply reply) {
  allow_replacement(std::move(admitted), body.node_id(), body.accept_data_loss(),
                    then_tell(std::move(reply)));
}

void handle(Admitted<Action::kUpgradeFinish> admitted, const protocol::UpgradeFinish&,
            Reply reply) {
  finish_upgrade(std::move(admitted), then_tell(std::move(reply)));
}

void handle(Admitted<Action::kClusterBalance> admitted, const protocol::BalancePause& body,
            Reply reply) {
  if (body.move_rate() >= 0)
    return set_move_rate(std::move(admitted), static_cast<std::uint64_t>(body.move_rate()),
                         then_tell(std::move(reply)));
  pause_balancing(std::move(admitted), body.paused(), then_tell(std::move(reply)));
}

void handle(Admitted<Action::kPartitionMove> admitted, const protocol::PartitionMove& body,
            Reply reply) {
  move_partition(std::move(admitted),
                 {.partition = body.partition(), .from = body.from(), .to = body.to()},
                 then_tell(std::move(reply)));
}

void handle(Admitted<Action::kPartitionElect> admitted, const protocol::PartitionElect& body,
            Reply reply) {
  elect_main(std::move(admitted),
             {.partition = body.partition(), .to = body.to(), .forced = body.accept_data_loss()},
             then_tell(std::move(reply)));
}

}  // namespace andyx::server
