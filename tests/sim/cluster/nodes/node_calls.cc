// Checks the calls between nodes (server/broker/calls) with a target that is local, too old, late,
// offline or replaced.
#include <fmt/format.h>

#include <optional>

#include "server/api/disks.h"
#include "server/api/released_calls.h"
#include "server/broker/calls/ask_mains.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/calls/shared_call.h"
#include "tests/sim/cluster/nodes/operator.h"
#include "tests/sim/cluster/scenario.h"

namespace andyx::simulation {
namespace {

using NodeIdCall = server::CallType<bool, NodeId>;

// Returns a call whose response is the id of the node that has served it.
NodeIdCall node_id_call(const server::CallRules& rules) {
  return {rules,
          [](server::CoreLoop& here, const bool&, server::Done<NodeId> done) {
            here.node().loops.back()->net_loop().post(
                [id = here.node_id(), respond = std::move(done)]() mutable { respond(id); });
          },
          server::kErasureCall.write,
          [](const protocol::Frame& frame, const bool&) -> Result<NodeId> {
            return frame.body_as_ErasureReply()->nodes()->Get(0)->node_id();
          }};
}

std::string outcome_text(const Error& error) {
  return (server::has_unknown_outcome(error) ? "unknown outcome: " : "") +
         std::string(error.name());
}
std::string outcome_text(const Status& status) {
  return status ? "ok" : outcome_text(status.error());
}
std::string outcome_text(const Result<NodeId>& node) {
  return node ? std::to_string(*node) : outcome_text(node.error());
}
std::string outcome_text(const Result<server::DiskOutcome>& outcome) {
  return outcome ? "ok" : outcome_text(outcome.error());
}
std::string outcome_text(const server::Responses<NodeId>& all) {
  std::string text;
  for (const auto& [node, response] : all) text += outcome_text(response) + ';';
  return text;
}

class NodeCallChecks {
 public:
  void run() {
    admin_.await_health();
    admin_.create_topic("called", 1);
    admin_.create_topic("spread", 6);  // so that every node is a main
    choose_nodes();
    check_local();
    check_remote();
    check_too_old();
    check_late();
    check_replaced_main();
    check_replaced_controller();
  }

 private:
  // The callback of a call. It fails the run unless it is called once, on the calling loop.
  struct Outcome {
    server::CoreLoop* here;
    std::shared_ptr<std::optional<std::string>> text;

    template <typename Value>
    void operator()(const Value& value) const {
      if (*text || !here->net_loop().on_loop_thread())
        violation("call-callback", "it was called twice, or on another thread");
      *text = outcome_text(value);
    }
  };
  using Ask = std::function<void(server::CoreLoop&, const Outcome&)>;

  void expect(std::string_view what, const std::string& expected, const Ask& ask) {
    const Outcome outcome{caller_->node()->loops.front().get(),
                          std::make_shared<std::optional<std::string>>()};
    outcome.here->net_loop().post([&] { ask(*outcome.here, outcome); });
    if (!eventually(60 * kSecond, [&] { return outcome.text->has_value(); }))
      violation("call-hangs", "{}", what);
    if (**outcome.text != expected)
      violation("call-outcome", "{}: expected {}, but got {}", what, expected, **outcome.text);
    milestone("{}: {}", what, expected);
    count("checked.node-calls");
  }

  void expect_node(std::string_view what, const std::string& expected, const Machine& target,
                   const NodeIdCall& call) {
    expect(what, expected, [&](server::CoreLoop& here, const Outcome& outcome) {
      ask_node(here, call, target.id(), false, outcome);
    });
  }

  // Expects all nodes to respond, except for `failed`.
  void expect_each(std::string_view what, const server::CallRules& rules, NodeId failed = 0,
                   const std::string& error = {}) {
    std::string expected;
    for (const NodeId node : nodes_)
      expected += (node == failed ? error : std::to_string(node)) + ';';
    expect(what, expected, [&](server::CoreLoop& here, const Outcome& outcome) {
      ask_each(here, node_id_call(rules), nodes_, false, outcome);
    });
  }

  void expect_controller(std::string_view what) {
    expect(what, std::to_string(cluster_.controller()->id()),
           [](server::CoreLoop& here, const Outcome& outcome) {
             ask_controller(here, node_id_call({}), false, outcome);
           });
  }

  std::shared_ptr<const server::Topic> topic() { return *cluster_.image()->topic_named("called"); }
  NodeId main_node() { return topic()->partitions().front().main; }

  // The caller is neither the controller nor the main, and the other node is not the controller.
  void choose_nodes() {
    admin_.await_health();
    for (Machine* member : cluster_.members()) {
      if (member != cluster_.controller() && member->id() != main_node()) caller_ = member;
    }
    for (Machine* member : cluster_.members()) {
      if (member != cluster_.controller() && member != caller_) other_ = member;
    }
  }

  void check_local() {
    NodeIdCall call = node_id_call({});
    expect_node("this node responds", std::to_string(caller_->id()), *caller_, call);
    call.serve = [](server::CoreLoop&, const bool&, server::Done<NodeId>) {};
    expect_node("this node drops the request", "timed_out", *caller_, call);
    expect("there are no nodes to ask", "", [](server::CoreLoop& here, const Outcome& outcome) {
      ask_each(here, node_id_call({}), {}, false, outcome);
    });
  }

  void check_remote() {
    expect_each("all nodes respond", {});
    expect_controller("the controller responds");
    expect_node("the response has another type", "internal", *other_,
                node_id_call({.response = protocol::Body::Pong}));
    expect_disk_call("a shared call succeeds", "ok", server::kDiskCall, {});
    expect_disk_call("a shared call carries its request", "bad_argument", server::kDiskCall,
                     {.directory = std::string(1, '\0')});
  }

  void expect_disk_call(std::string_view what, const std::string& expected,
                        const server::CallType<server::DiskRequest, server::DiskOutcome>& call,
                        const server::DiskRequest& request) {
    expect(what, expected, [&](server::CoreLoop& here, const Outcome& outcome) {
      ask_node(here, call, other_->id(), request, outcome);
    });
  }

  void check_too_old() {
    expect_disk_call("the node does not know the id", "unsupported_version",
                     server::shared_call<server::CallId{9'999}>({}, server::kDiskCall.serve), {});
  }

  // These calls end before a link or the controller gives the node up.
  void check_late() {
    client::Client client = client::Client::connect({.servers = {caller_->config().listen.text()},
                                                     .on_warning = [](const client::Warning&) {}})
                                .value();
    other_->process()->pause();
    expect_each("a node is late", {.timeout_ms = 100}, other_->id(), "timed_out");
    expect_node("a change is late", "unknown outcome: timed_out", *other_,
                node_id_call({.timeout_ms = 100, .retry_ms = 30'000, .is_repeatable = false}));
    const auto backups = client.admin().backup_status();
    if (!backups || !backups->problem ||
        !backups->problem->message.contains(fmt::format("omit node {}", other_->id())))
      violation("call-outcome", "the status of backups does not report the late node");
    other_->process()->resume();
    admin_.await_health();
    expect_each("the late node is back", {});
  }

  void check_replaced_main() {
    choose_nodes();
    Machine& former = cluster_.machine(main_node());
    const TopicId id = topic()->id;
    former.kill();
    expect("all mains respond after a failover", "ok",
           [id](server::CoreLoop& here, const Outcome& outcome) {
             ask_mains(here, server::kAwaitCall, {.topic = id, .within_ms = 30'000},
                       server::AwaitRequest{}, outcome);
           });
    cluster_.await("no-failover", [&] {
      const server::Image& image = caller_->node()->loops.front()->image();
      return image.find_node(former.id())->alive ? "the killed node is still online" : "";
    });
    NodeIdCall unsent = node_id_call({.skips_offline = true});
    unsent.write = [](flatbuffers::FlatBufferBuilder&, const bool&) -> frame::Body {
      violation("call-outcome", "a request was written for a node that is offline");
    };
    expect_node("an offline node is skipped", "unreachable", former, unsent);
    expect_each("a node is offline", {.skips_offline = true}, former.id(), "unreachable");
    former.release();

    choose_nodes();
    Machine& next = cluster_.machine(main_node());
    next.kill();
    expect("the main is replaced", "ok", [id](server::CoreLoop& here, const Outcome& outcome) {
      auto call = server::kLookupCall;
      call.rules.retry_ms = 30'000;
      ask_main(here, call, id, 0, {.topic = id, .at = {}},
               [outcome](const Result<server::FoundOffset>& found) {
                 outcome(found ? Status{} : std::unexpected(found.error()));
               });
    });
    next.release();
  }

  void check_replaced_controller() {
    choose_nodes();
    Machine& former = *cluster_.controller();
    former.kill();
    cluster_.await("no-recovery", [this] {
      const Machine* const elected = cluster_.controller();
      return elected != nullptr && caller_->node()->controller->leader() == elected->id()
                 ? ""
                 : "the caller knows of no new controller";
    });
    expect_controller("the controller is replaced");
    former.release();
    admin_.await_health();
    expect_each("restarted nodes respond", {});
  }

  const std::vector<NodeId> nodes_{1, 2, 3};
  Cluster cluster_{{.nodes = 3, .has_object_store = true}};
  Operator admin_{cluster_};
  Machine* caller_ = nullptr;
  Machine* other_ = nullptr;
};

}  // namespace

void run_node_calls() {
  // Threads that never end refer to it.
  static auto* const checks = new NodeCallChecks;
  checks->run();
}

}  // namespace andyx::simulation
