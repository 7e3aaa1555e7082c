// The coordinator of one subscription: the shell around CoordinatorCore. Tells sessions what
// their consumers have (Assigned, Detached) and partitions, on this node and on others, what they
// have to take back.
//
// Thread: the loop of the coordinating partition, on the node that is its main, for as long as it
// is that in one main epoch. Owned by Coordinators.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/core/metadata/image.h"
#include "server/core/subscription/coordinator_core.h"

namespace andyx::server {

class Coordinators;
class CoreLoop;

class Coordinator {
 public:
  Coordinator(CoreLoop& loop, Coordinators& owner, const Topic& topic,
              const SubscriptionRecord& subscription);

  // Where a consumer is.
  struct Place {
    CoreLoop* home = nullptr;  // of its session
    std::uint64_t session = 0;
    std::string address;
    TimeUs attached_us = 0;
  };
  struct Attached {
    std::uint64_t attach_epoch = 0;
    std::vector<PartitionGrant> grants;
  };
  // As CoordinatorCore. Whoever is displaced is told before the caller can answer this one.
  Result<Attached> attach(AttachRequest request, Place place);
  void detach(std::uint64_t attach_epoch);
  void connection_lost(std::uint64_t connection);
  // Takes a change of the topic, which now has this many partitions. New ones are given out as soon
  // as every loop knows them and the subscription is ready on them. If the subscription's type has
  // changed, all consumers have to attach again.
  void grow(std::uint32_t partitions);
  void grow_again();  // what did not succeed
  // Everybody is detached with this reason; on kNotMain they come again, and their streams go on.
  void detach_all(const Error& reason);

  const CoordinatorCore& core() const { return core_; }
  const Place& place(std::uint64_t attach_epoch) const { return places_.at(attach_epoch); }
  // Returns when a consumer was last attached, by the loop's clock.
  std::uint64_t last_used_ms() const;
  // Counts a consumer whose request still waits for the controller or the mains as attached.
  void expect_consumer();
  TopicId topic() const { return topic_; }
  SubscriptionId id() const { return id_; }
  MainEpoch main_epoch() const { return main_epoch_; }  // of the coordinating partition
  const std::string& name() const { return record_.name; }
  const SubscriptionRecord& record() const { return record_; }
  // Returns the error that makes a consumer attach again after a change of the type.
  Error type_changed() const;

 private:
  void run(CoordinatorCore::Actions actions);
  void flush();
  void follow_type();
  void push_assigned(std::uint64_t attach_epoch) const;
  void push_detached(std::uint64_t attach_epoch, const Place& place, const Error& reason) const;
  using Revokes = std::vector<CoordinatorCore::Revoke>;
  void revoke(const Revokes& revokes, std::uint64_t until_ms);
  void revoke_on_node(NodeId node, const Revokes& revokes, std::uint64_t until_ms);
  void revoked(const Revokes& revokes, std::uint64_t until_ms, const Status& outcome);
  void look_for_partitions();
  void looked(std::uint32_t count, bool ready);

  CoreLoop& loop_;
  Coordinators& owner_;
  TopicId topic_;
  SubscriptionId id_;
  SubscriptionRecord record_;
  MainEpoch main_epoch_;
  CoordinatorCore core_;
  std::map<std::uint64_t, Place> places_;  // by attach epoch
  // Gathered over a turn of the loop: many partitions may change at once.
  std::vector<std::uint64_t> assigned_due_;
  std::vector<CoordinatorCore::Revoke> revokes_due_;
  bool flush_scheduled_ = false;
  std::uint32_t wanted_partitions_;
  std::uint64_t detached_ms_ = 0;
  bool growing_ = false;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // what is under way looks at it
};

}  // namespace andyx::server
