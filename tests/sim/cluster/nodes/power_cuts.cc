// The drill in which the nodes stop in some order, and one of them returns late or never. It stays
// within what docs/concepts/guarantees.md promises, so nothing may be lost.
#include <algorithm>
#include <array>
#include <memory>

#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/nodes/receipts.h"

namespace andyx::simulation {
namespace {

bool has_two_replicas_everywhere(Cluster& cluster) {
  const auto image = cluster.image();
  for (const server::Topic& topic : image->topics_by_id) {
    for (const server::PartitionRecord& record : topic.partitions()) {
      if (record.in_sync.size() < 2) return false;
    }
  }
  return true;
}

class PowerCuts {
 public:
  explicit PowerCuts(const Fault& fault) : fault_(fault) {
    draw_order();
    draw_loss();
  }

  void run() {
    constexpr std::array kOrders{"together", "orderly", "missing first", "rolling", "staggered"};
    constexpr std::array kLosses{"is late", "is late, with a snapshot somewhere",
                                 "has an empty disk", "is dead"};
    milestone("{}: {}, and {} {}", fault_.name, kOrders.at(std::to_underlying(order_)),
              missing_->host(), kLosses.at(std::to_underlying(loss_)));
    receipts_.await_writes("no-progress");
    receipts_.keep_writing();
    stop_nodes();
    start_other_nodes();
    continue_without_missing_node();
    start(*missing_);
    fault_.cluster.await_replicas();
    if (outdated_ != nullptr) fault_.logs.await_caught_up(outdated_->id());
    receipts_.await_writes("no-progress");
    receipts_.finish();
  }

 private:
  // Only the last one may need an operator.
  enum class Order : std::uint8_t {
    kTogether,      // All lose power within 400 ms.
    kOrderly,       // All stop cleanly, except perhaps the missing node.
    kMissingFirst,  // The others have continued without the missing node.
    kRolling,       // One node stops cleanly, and the missing one fails. The others keep running.
    kStaggered,
  };
  enum class Loss : std::uint8_t { kNone, kSnapshot, kEmptyDisk, kDeadNode };

  void draw_order() {
    using enum Order;
    order_ =
        rng_.pick<Order>({kTogether, kOrderly, kMissingFirst, kRolling, kStaggered, kStaggered});
    if (order_ == kRolling && nodes_.size() < 3) order_ = kTogether;
    if (order_ == kRolling) nodes_.resize(2);
    missing_ = order_ == kMissingFirst ? nodes_.front() : nodes_.back();
    if (order_ != kMissingFirst && order_ != kRolling && rng_.one_in(2))
      missing_ = rng_.pick(nodes_);
  }

  // What only one disk has is not protected. That includes the metadata of two nodes.
  void draw_loss() {
    using enum Loss;
    if (!has_two_replicas_everywhere(fault_.cluster)) return;
    const bool is_sole_voter =
        fault_.cluster.members().size() < 3 && missing_ == fault_.cluster.controller();
    const bool is_left_behind = order_ == Order::kMissingFirst && !is_sole_voter;
    loss_ = rng_.pick<Loss>({kNone, kSnapshot, kSnapshot, kEmptyDisk, kDeadNode, kDeadNode});
    const bool is_protected =
        is_redundant_ || (order_ == Order::kTogether && (loss_ == kSnapshot || !is_sole_voter)) ||
        (is_left_behind && loss_ != kSnapshot);
    if (!is_protected || !fault_.clients.plan().loses_disks) loss_ = kNone;
    must_continue_ = (loss_ == kNone || loss_ == kDeadNode) &&
                     (is_redundant_ ? order_ != Order::kStaggered : is_left_behind);
    if (loss_ != kSnapshot) return;
    outdated_ = rng_.pick(nodes_);
    if (!is_redundant_ || rng_.one_in(2)) return;
    // The worst case: only the outdated and the missing node have continued to the end.
    order_ = Order::kStaggered;
    nodes_ = shuffled_members(fault_);
    std::ranges::stable_partition(nodes_, [this](const Machine* node) { return node != missing_; });
    outdated_ = nodes_[nodes_.size() - 2];
  }

  void stop_nodes() {
    const bool has_late_snapshot =
        outdated_ != nullptr && outdated_ != nodes_.front() && is_redundant_ && !rng_.one_in(3);
    if (outdated_ != nullptr && !has_late_snapshot) take_snapshot();
    for (Machine* node : nodes_) {
      stop(*node);
      if (node == nodes_.back()) break;
      if (node == nodes_.front() && (has_late_snapshot || order_ == Order::kMissingFirst))
        await_takeover(*node);
      if (node == nodes_.front() && has_late_snapshot) take_snapshot();
      pause_between_stops();
    }
    stopping_.clear();
    if (outdated_ != nullptr) {
      fault_.logs.excuse_outdated(outdated_->id());
      restore_();
    } else if (loss_ != Loss::kNone) {
      fault_.logs.excuse_disk(missing_->id());
      missing_->disk().wipe();
    }
  }

  void stop(Machine& node) {
    const bool is_planned = (order_ == Order::kOrderly && &node != missing_) ||
                            (order_ == Order::kRolling && &node != missing_);
    fault_.logs.check();  // a node that crashes takes its committed offsets with it
    if (is_planned || (order_ != Order::kTogether && rng_.one_in(4))) {
      milestone("{}: {} stops", fault_.name, node.host());
      stopping_.emplace_back([&node] { node.stop(); });
    } else if (order_ != Order::kTogether && rng_.one_in(4)) {
      milestone("{}: {} is killed", fault_.name, node.host());
      node.kill();
    } else {
      milestone("{}: {} loses power", fault_.name, node.host());
      node.cut_power();
    }
  }

  // Of two nodes, the other one may be unable to take over.
  void await_takeover(const Machine& stopped) {
    stopping_.clear();
    static_cast<void>(eventually(
        15 * kSecond, [&] { return !fault_.cluster.image()->find_node(stopped.id())->alive; }));
    sleep(kSnapshotMargin);
  }

  void take_snapshot() {
    const bool is_whole_node = is_redundant_ && rng_.one_in(2);
    milestone("{}: a snapshot of {}{}", fault_.name, is_whole_node ? "" : "one disk of ",
              outdated_->host());
    restore_ = is_whole_node ? outdated_->disk().snapshot(Disk::Extent::kNode)
                             : snapshot_one_disk(*outdated_, rng_);
    if (!rng_.one_in(3)) receipts_.add_topic();
    sleep(kSnapshotMargin + rng_.below(3 * kSecond));
  }

  // Without a pause, clean stops overlap.
  void pause_between_stops() {
    if (rng_.one_in(3)) return;
    if (order_ == Order::kTogether) return sleep(rng_.below(400 * kMs / nodes_.size()));
    stopping_.clear();
    const bool is_long = !has_paused_long_ && rng_.one_in(8);
    has_paused_long_ = has_paused_long_ || is_long;
    fault_.clients.set_idle(is_long);
    sleep(rng_.below(is_long ? 60 * kSecond : rng_.pick<Time>({kSecond, 5 * kSecond})));
    fault_.clients.set_idle(false);
    if (rng_.one_in(4)) receipts_.add_topic();
  }

  void start_other_nodes() {
    const std::string remedy = fmt::format("cluster replace {}", missing_->id());
    on_server_log([remedy, is_named = is_remedy_named_](std::string_view line) {
      *is_named = *is_named || line.contains(remedy);
    });
    sleep(rng_.below(2 * kSecond));
    for (Machine* node : shuffled_members(fault_)) {
      if (node == missing_ || !std::ranges::contains(nodes_, node)) continue;
      sleep(rng_.below(rng_.one_in(4) ? 8 * kSecond : kSecond));
      start(*node);
    }
  }

  void start(Machine& node) {
    milestone("{}: {} starts", fault_.name, node.host());
    node.release();
    fault_.cluster.disturb();
  }

  void continue_without_missing_node() {
    if (must_continue_) {
      require_service("operator-needed");
      count("checked.outages-without-operator");
    } else if (loss_ == Loss::kDeadNode) {
      if (!await_writes(20 * kSecond) && !*is_remedy_named_)
        violation("silent-wait", "no log says how to give up node {}", missing_->id());
      // Partitions of the workloads may be waiting in any case.
      user_.insist("operator-stuck", giving_up(missing_->id()));
      require_service("operator-stuck");
      count("checked.nodes-given-up");
    } else if (nodes_.size() > 1) {
      await_writes(outdated_ != nullptr && !rng_.one_in(3) ? 100 * kSecond
                                                           : rng_.below(20 * kSecond));
    }
  }

  bool await_writes(Time timeout) {
    return eventually(timeout, [this] {
      sleep(kSecond);
      return receipts_.can_write();
    });
  }

  void require_service(std::string_view rule) {
    receipts_.await_writes(rule);
    fault_.admin.change_metadata();
    fault_.clients.await_progress(false);
  }

  const Fault& fault_;
  Rng& rng_ = fault_.rng;
  const User user_{fault_.clients.native_addresses()};
  Receipts receipts_{user_};
  const bool is_redundant_ = commits_on_two_disks(fault_.cluster);
  std::vector<Machine*> nodes_ = shuffled_members(fault_);  // those that stop, in that order
  Order order_ = Order::kTogether;
  Loss loss_ = Loss::kNone;
  Machine *missing_ = nullptr, *outdated_ = nullptr;
  bool must_continue_ = false, has_paused_long_ = false;
  std::function<void()> restore_;
  std::vector<net::Thread> stopping_;
  const std::shared_ptr<bool> is_remedy_named_ = std::make_shared<bool>(false);
};

}  // namespace

bool cut_power_in_turn(const Fault& fault) {
  PowerCuts(fault).run();
  return true;
}

}  // namespace andyx::simulation
