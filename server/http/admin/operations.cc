// The status of the cluster, and what operators do to it.
#include <string>
#include <utility>
#include <vector>

#include "clients/text/show.h"
#include "clients/text/show_text.h"
#include "protocol/text/numbers.h"
#include "server/api/cluster_overview.h"
#include "server/api/erasure.h"
#include "server/api/node_overview.h"
#include "server/api/operate.h"
#include "server/api/own_problems.h"
#include "server/api/upgrade.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/loop/core_loop.h"
#include "server/encoding/tenant_status.h"
#include "server/http/admin_call.h"
#include "server/http/input.h"

namespace andyx::server::http {
namespace {

Response no_number(std::string_view what) {
  return problem({ErrorCode::kBadArgument, std::string(what) + " in the path is not valid"});
}

void cluster_status(Admitted<Action::kClusterStatus> admitted, Done<client::ClusterStatus> done) {
  const auto owed = std::make_shared<Done<client::ClusterStatus>>(std::move(done));
  const bool is_whole = shows_node_details(admitted.session());
  look_at_cluster(
      std::move(admitted),
      [owed, is_whole](const NodeFrame& response) {
        if (const auto* body = response.frame->body_as_ClusterStatusReply()) {
          return (*owed)(is_whole ? client::cluster_status_of(*body)
                                  : client_value(client::cluster_status_of,
                                                 ForTenant<protocol::ClusterStatusReply>{*body}));
        }
        (*owed)(fail(ErrorCode::kInternal, "the controller sent a response of an unexpected type"));
      },
      [owed, is_whole](const ClusterOverview& view) {
        (*owed)(is_whole
                    ? client_value(client::cluster_status_of, view)
                    : client_value(client::cluster_status_of, ForTenant<ClusterOverview>{view}));
      });
}

// This sends the frame that clients send, so nodes of every version respond to it.
constexpr CallType<Nothing, client::NodeStatus> kNodeStatusCall{
    {.response = protocol::Body::NodeStatusReply, .skips_offline = true},
    [](CoreLoop& here, const Nothing&, Done<client::NodeStatus> done) {
      look_at_node_here(here, [respond = std::move(done)](const NodeOverview& view) mutable {
        respond(client_value(client::node_status_of, view));
      });
    },
    [](flatbuffers::FlatBufferBuilder& builder, const Nothing&) {
      return node_body(protocol::Body::NodeStatus, protocol::CreateNodeStatus(builder));
    },
    [](const protocol::Frame& frame, const Nothing&) -> Result<client::NodeStatus> {
      return client::node_status_of(*frame.body_as_NodeStatusReply());
    }};

// Node 0 stands for this node.
void node_status(Admitted<Action::kNodeStatus> admitted, NodeId node,
                 Done<client::NodeStatus> done) {
  CoreLoop& here = admitted.loop();
  if (node != 0 && node != here.node_id() && !here.image().find_node(node))
    return done(fail(ErrorCode::kUnknownNode, "the cluster has no node " + std::to_string(node)));
  ask_node(here, kNodeStatusCall, node == 0 ? here.node_id() : node, {}, std::move(done));
}

void show_cluster(AdminCall& call) { call.run(cluster_status, then_show(cli::cluster_json)); }
void show_nodes(AdminCall& call) { call.run(cluster_status, then_show(cli::cluster_nodes_json)); }
void show_this_node(AdminCall& call) {
  call.run(node_status, then_show(cli::node_json), NodeId{0});
}

void show_node(AdminCall& call) {
  const auto node = parse_number<std::uint32_t>(call.request.place("node"));
  if (!node || *node == 0) return call.respond(no_number("the node id"));
  call.run(node_status, then_show(cli::node_json), *node);
}

void change_node(AdminCall& call) {
  const auto node = parse_number<std::uint32_t>(call.request.place("node"));
  if (!node || *node == 0) return call.respond(no_number("the node id"));
  Input body = Input::body(call.request);
  const auto draining = body.flag("draining");
  if (call.failed(body.finish())) return;
  if (!draining)
    return call.respond(problem({ErrorCode::kBadArgument, "body field 'draining' is required"}));
  call.run(drain_node, then_continue(show_cluster), *node, *draining);
}

void set_demotion(AdminCall& call, NodeId node, const char* field) {
  Input body = Input::body(call.request);
  const auto on = body.flag(field);
  if (call.failed(body.finish())) return;
  if (!on)
    return call.respond(
        problem({ErrorCode::kBadArgument, "body field '" + std::string(field) + "' is required"}));
  call.run(demote_node, then_continue(show_cluster), node, *on);
}

void change_node_demotion(AdminCall& call) {
  const auto node = parse_number<std::uint32_t>(call.request.place("node"));
  if (!node || *node == 0) return call.respond(no_number("the node id"));
  set_demotion(call, *node, "demoted");
}

void change_automatic_demotion(AdminCall& call) { set_demotion(call, 0, "automatic"); }

void remove_node(AdminCall& call) {
  const auto node = parse_number<std::uint32_t>(call.request.place("node"));
  if (!node || *node == 0) return call.respond(no_number("the node id"));
  call.run(server::remove_node, then_removed(ErrorCode::kUnknownNode), *node);
}

void advise_stop(AdminCall& call) {
  const auto node = parse_number<std::uint32_t>(call.request.place("node"));
  if (!node || *node == 0) return call.respond(no_number("the node id"));
  const auto text = [](const SafeToStop& advice) {
    return cli::json_line(
        {{"safe", advice.safe}, {"why", advice.why}, {"permanent", advice.permanent}});
  };
  call.run(server::advise_stop, then_show(text), *node);
}

void change_balancing(AdminCall& call) {
  Input body = Input::body(call.request);
  const auto paused = body.flag("paused");
  const auto rate = body.number("move_rate", 0, std::uint64_t{1} << 50);
  if (call.failed(body.finish())) return;
  if (rate && paused)
    return call.respond(
        problem({ErrorCode::kBadArgument, "specify either 'paused' or 'move_rate'"}));
  if (rate) return call.run(set_move_rate, then_continue(show_cluster), *rate);
  if (!paused)
    return call.respond(problem(
        {ErrorCode::kBadArgument, "body field 'paused' is required, unless 'move_rate' is set"}));
  call.run(pause_balancing, then_continue(show_cluster), *paused);
}

void finish_held_upgrade(AdminCall& call) {
  if (call.failed(Input::body(call.request).finish())) return;
  call.run(finish_upgrade, then_continue(show_cluster));
}

cli::Json erasure_text(const ClusterErasureState& state) {
  return cli::erasure_json(client_value(client::erasure_status_of, state));
}

void show_erasure(AdminCall& call) {
  if (call.failed(Input::query(call.request).finish())) return;
  call.run(describe_erasure, then_show(erasure_text), NodeId{0});
}

void start_erasure(AdminCall& call) {
  Input body = Input::body(call.request);
  const auto node = body.number("node", 1, ~std::uint32_t{0});
  if (call.failed(body.finish())) return;
  call.run(erase_deleted, then_show(erasure_text), static_cast<NodeId>(node.value_or(0)));
}

void move_partition(AdminCall& call) {
  const auto partition = parse_number<std::uint32_t>(call.request.place("index"));
  if (!partition) return call.respond(no_number("the partition number"));
  Input body = Input::body(call.request);
  const auto to = body.number("to", 1, ~std::uint32_t{0});
  const auto from = body.number("from", 0, ~std::uint32_t{0});
  if (call.failed(body.finish())) return;
  if (!to)
    return call.respond(problem(
        {ErrorCode::kBadArgument, "body field 'to' is required: the id of the destination node"}));
  call.run(server::move_partition, then_continue(show_topic),
           PartitionMove{.partition = *partition,
                         .from = static_cast<NodeId>(from.value_or(0)),
                         .to = static_cast<NodeId>(*to)});
}

}  // namespace

void add_operations(std::vector<Route>& routes) {
  const std::string node = "/api/v3/clusters/nodes/{node}";
  routes.insert(
      routes.end(),
      {{"GET", "/api/v3/clusters", by_api<show_cluster>, "Get the status of the cluster", "", "",
        "cluster"},
       {"GET", "/api/v3/clusters/nodes", by_api<show_nodes>, "List the nodes of the cluster", "",
        "", "nodes"},
       {"GET", "/api/v3/clusters/nodes/current", by_api<show_this_node>,
        "Get the status of the node that serves this request", "", "", "node"},
       {"GET", node, by_api<show_node>, "Get the status of the node, including its disks", "", "",
        "node"},
       {"PUT", node, by_api<change_node>, "Start or stop draining the node", "", "change_node",
        "cluster"},
       {"DELETE", node, by_api<remove_node>, "Remove the node from the cluster permanently"},
       {"PUT", node + "/demotion", by_api<change_node_demotion>,
        "Take the mains off the node, or end its demotion", "", "node_demotion", "cluster"},
       {"PUT", "/api/v3/clusters/demotion", by_api<change_automatic_demotion>,
        "Turn the automatic demotion of sick nodes on or off", "", "automatic_demotion", "cluster"},
       {"GET", node + "/stop-advice", by_api<advise_stop>,
        "Check whether it is safe to stop the node", "", "", "stop_advice"},
       {"PUT", "/api/v3/clusters/balancing", by_api<change_balancing>,
        "Pause, resume or throttle balancing", "", "balancing", "cluster"},
       {"POST", "/api/v3/clusters/upgrade/finish", by_api<finish_held_upgrade>,
        "Raise the feature level that --hold-upgrade keeps; this cannot be undone", "", "",
        "cluster"},
       {"GET", "/api/v3/clusters/erasure", by_api<show_erasure>,
        "Show the state of erasure on every node", "", "", "erasure"},
       {"POST", "/api/v3/clusters/erasure", by_api<start_erasure>,
        "Start erasing deleted messages, without waiting for it", "", "new_erasure", "erasure"},
       {"POST", below(kTopic, "/partitions/{index}/move"), by_api<move_partition>,
        "Move a replica to another node", "", "move", "topic"}});
}

}  // namespace andyx::server::http
