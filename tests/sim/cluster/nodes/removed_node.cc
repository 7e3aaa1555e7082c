// The drills in which a removed node does not stay switched off. Cluster checks that it never
// registers again.
#include "tests/sim/cluster/kafka/client.h"
#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/runtime/network.h"

namespace andyx::simulation {
namespace {

// A node that reaches no member starts to serve within this time, which includes its probes.
constexpr Time kStartWithoutController = (limits::kControllerSilentMs + 4'000) * kMs;
// A running node needs up to this long to notice its removal, once it can reach a member.
constexpr Time kNoticeRemoval = 10 * kSecond;

class RemovedNode {
 public:
  RemovedNode(const Fault& fault, Machine& node) : fault_(fault), node_(node) {}

  void run() {
    const bool keeps_running = fault_.rng.one_in(3);
    fault_.admin.drain(node_);
    if (!keeps_running) node_.stop();
    fault_.admin.remove(node_);
    if (keeps_running) {
      await_refusal("keeps running");
      node_.kill();
    }
    // It is not possible to know of the removal before the first contact.
    if (!keeps_running && fault_.rng.one_in(3)) {
      set_cut_off(true);
      start("has reached no member yet");
      sleep(kStartWithoutController);
      set_cut_off(false);
      await_refusal("can reach the members again");
      node_.kill();
    }
    start("can reach the members");
    expect_refusal("has started again", kStartWithoutController);
    node_.kill();
    if (fault_.rng.one_in(2)) return;
    set_cut_off(true);
    start("is cut off");
    expect_refusal("has started again without a member, after it had reached one",
                   kStartWithoutController);
    node_.kill();
    set_cut_off(false);
  }

 private:
  void start(std::string_view situation) {
    milestone("{}: node {} starts, and {}", fault_.name, node_.id(), situation);
    node_.release();
  }

  void set_cut_off(bool is_cut_off) {
    const auto change = is_cut_off ? network::block : network::unblock;
    for (const Machine* member : fault_.cluster.members()) {
      change(node_.host(), member->host());
      change(member->host(), node_.host());
    }
  }

  bool serves() {
    kafka::Connection& connection = client_.connection_to({node_.host(), kNodeKafkaPort});
    connection.send(kafka::api::MetadataRequest{.allow_auto_topic_creation = false}, 12);
    const auto reply = connection.receive<kafka::api::MetadataRequest>(kSecond);
    return reply.ok() && !reply.brokers.empty();
  }

  void expect_refusal(std::string_view situation, Time duration) {
    for (const Time end = now() + duration; now() < end; sleep(200 * kMs)) {
      if (serves())
        violation("removed-node-serves", "node {} {}, and serves clients", node_.id(), situation);
    }
    count("checked.removed-node-refusals");
  }

  // A node can also refuse clients for other reasons, so this always waits for the whole bound.
  void await_refusal(std::string_view situation) {
    milestone("{}: node {} {}", fault_.name, node_.id(), situation);
    sleep(kNoticeRemoval);
    expect_refusal(situation, kSecond);
  }

  const Fault& fault_;
  Machine& node_;
  kafka::Client client_{fault_.clients};
};

}  // namespace

bool restart_removed_broker(const Fault& fault) {
  Machine& broker = fault.cluster.add_broker();
  milestone("add node {} with only the broker role", broker.id());
  fault.cluster.await_replicas();
  fault.admin.move();
  sleep(fault.rng.below(3 * kSecond));
  RemovedNode(fault, broker).run();
  return true;
}

bool restart_removed_node(const Fault& fault) {
  if (fault.cluster.members().size() == 3 && !fault.admin.add_node()) return false;
  fault.admin.await_health();
  RemovedNode(fault, fault.victim()).run();
  return true;
}

}  // namespace andyx::simulation
