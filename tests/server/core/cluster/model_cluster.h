// The controller's two cores in a cluster with three zones. The log and the nodes are models: a
// replica catches up within one tick.
#pragma once

#include <fmt/format.h>

#include <ctime>

#include "server/core/cluster/cluster_core.h"
#include "server/metadata/controller_core.h"
#include "tests/server/core/cluster/observing.h"

namespace andyx::server::test {

class ModelCluster {
 public:
  struct Mark {
    std::uint64_t entries = 0, bytes = 0;
    std::clock_t cpu = 0;
    std::int64_t ms = 0;
  };

  ModelCluster() {
    controller_.on_leader({.here = true, .node = 1});
    controller_.start();
    cluster_.lead(now_ms_);
    propose(BootstrapCommand{{7, 7}});
    start(1);
    settle();
  }

  void propose(Wish wish, std::string tag = {}) {
    const ControllerEpoch epoch = tag.empty() ? 0 : controller_.epoch();
    tags_[++tickets_] = std::move(tag);
    controller_.propose({tickets_, {1, tickets_}, now_ms_ * 1'000, std::move(wish), epoch});
  }

  void start(NodeId node) {
    propose(RegisterNodeCommand{.node_id = node,
                                .disk_id = {1, node},
                                .incarnation = tickets_ + 1,
                                .host = fmt::format("node-{}", node),
                                .port = 6'540,
                                .feature_level = kSupportedFeatureLevel,
                                .zone = fmt::format("zone-{}", node % 3)});
    serve_log();
    stopped_.erase(node);
    std::ranges::copy(image_->loads.replicas_of(node).list(), std::back_inserter(lagging_));
  }
  void stop(NodeId node) { stopped_.insert(node); }
  bool is_stopped(NodeId node) const { return stopped_.contains(node); }
  void create_topics(std::uint32_t topics, std::uint32_t partitions) {
    for (std::uint32_t topic = 0; topic < topics; ++topic)
      propose(TopicProposal{.name = *TopicName::parse(fmt::format("t{}", topic)),
                            .partitions = partitions,
                            .replication_factor = 3});
  }
  const Image& image() const { return *image_; }

  void run_for(std::int64_t ms) {
    for (const std::int64_t end = now_ms_ + ms; now_ms_ < end; now_ms_ += 50) {
      const auto ring = now_ms_ % 300 == 0 ? std::optional(ObserverRing(*image_)) : std::nullopt;
      for (const NodeRecord& node : image_->nodes) {
        if (!ring || stopped_.contains(node.id)) continue;
        NodeHealth health;
        health.version = image_->position;
        health.image_hash = image_->hash();
        health.load.emplace();
        health.feature_level = kSupportedFeatureLevel;
        health.observations.peers = reached_peers(*image_, *ring, node.id);
        cluster_.heartbeat(node.id, node.incarnation, std::move(health), now_ms_);
      }
      cluster_.tick(now_ms_);
      for (ClusterAction& action : cluster_.take_actions())
        propose(std::move(action.wish), action.tag);
      for (const PartitionRef& ref : std::exchange(lagging_, {})) catch_up(ref);
      serve_log();
    }
  }

  // Returns the totals until now, and regards this moment as the last change.
  Mark mark() { return last_ = {image_->position, last_.bytes, std::clock(), now_ms_}; }
  // Runs until nothing changes any more, and returns the totals until the last change.
  Mark settle() {
    do run_for(1'000);
    while (now_ms_ < last_.ms + 12'000);
    return last_;
  }

 private:
  void catch_up(const PartitionRef& ref) {
    // Examining every waiting replica in every tick would cost more than the controller does.
    if (controller_.pending() >= limits::kMaxPendingProposals) return lagging_.push_back(ref);
    const PartitionRecord& record = image_->partition(ref);
    SetProposal proposal{record.main, record.main_epoch, record.version, {}};
    for (const NodeId node : record.replicas) {
      if (!stopped_.contains(node))
        proposal.in_sync.push_back({node, image_->find_node(node)->incarnation});
    }
    if (proposal.in_sync.size() <= record.in_sync.size()) return;
    lagging_.push_back(ref);
    propose(ChangeInSyncCommand{ref.topic, ref.index, proposal});
  }

  void publish(std::shared_ptr<const Image> image) {
    decltype(Image::topics_by_id)::each_difference(
        image_->topics_by_id, image->topics_by_id, [this](const auto& was, const auto& is) {
          if (!was) return;
          PartitionList::each_difference(
              was->partitions(), is->partitions(), [&](const auto*, const auto* record) {
                if (record->joining != 0)
                  lagging_.push_back({is->id, record->index, record->partition_id});
              });
        });
    image_ = std::move(image);
    cluster_.image(image_, now_ms_);
    mark();
  }

  void serve_log() {
    do {
      const ControllerActions actions = controller_.take_actions();
      if (actions.publish) publish(actions.publish);
      for (const ControllerCompletion& done : actions.completions)
        cluster_.done(tags_.extract(done.ticket).mapped(), done.status, now_ms_);
      if (actions.get_snapshot) controller_.on_get_snapshot(std::nullopt);
      if (actions.campaign) controller_.on_campaign(1);
      if (actions.tail) controller_.on_tail(0);
      if (!actions.append) continue;
      for (const EntryBytes& entry : actions.append->entries) last_.bytes += entry.size();
      controller_.on_append(
          {.tail = actions.append->expected + actions.append->entries.size(), .error = {}});
    } while (!tags_.empty());
  }

  ControllerCore controller_{{.max_pending = limits::kMaxPendingProposals}};
  ClusterCore cluster_{{.self = 1}};
  std::shared_ptr<const Image> image_ = std::make_shared<const Image>();
  std::map<std::uint64_t, std::string> tags_;
  std::vector<PartitionRef> lagging_;
  std::set<NodeId> stopped_;
  std::uint64_t tickets_ = 0;
  std::int64_t now_ms_ = 0;
  Mark last_;
};

}  // namespace andyx::server::test
