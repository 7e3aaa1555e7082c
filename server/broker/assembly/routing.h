// From a request to the loop that owns what it is about, and back.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "server/broker/loop/core_loop.h"
#include "server/broker/replica/partition.h"
#include "server/runtime/done.h"

namespace andyx::server {

// Runs `work` once: with a topic's partition, on its loop, where this node is its main; otherwise
// with kUnknownTopic, kUnknownPartition, kNotMain (and the main's node) or kOverloaded, there or on
// `here`. Work for the same partition keeps its order.
using PartitionWork = std::move_only_function<void(Result<Partition*>)>;
void with_partition(CoreLoop& here, TopicId topic, std::uint32_t partition, PartitionWork work);

// The two halves of with_partition(), for work that reaches the partition's loop in another way.
// Returns the record in the image of `here` if this node is the partition's main.
Result<const PartitionRecord*> find_main_record(CoreLoop& here, TopicId topic,
                                                std::uint32_t partition);
// Returns the partition, on its loop. `known_at` is the position of the image that had the record.
Result<Partition*> find_main_here(CoreLoop& owner, PartitionId id, Position known_at);

// Returns kNotMain unless the partition serves reads in main epoch `epoch`; 0 accepts any epoch.
Status check_serving(const Partition& partition, MainEpoch epoch);

// Returns whether the controller has recently confirmed the roles in the loop's image.
bool holds_lease(const CoreLoop& loop);

// Returns kNoController if the node has started without a controller and has not registered since,
// so that its image can lack any number of changes.
Status check_caught_up_since_start(const CoreLoop& loop);

// kTenantInactive while the topic's tenant is deactivated.
Status check_active(const Topic& topic);

// Runs `work` once, with the node on the control loop, or with kOverloaded on `here`.
using ControlWork = std::move_only_function<void(Result<Node*>)>;
void on_control_loop(CoreLoop& here, ControlWork work);

// Runs `visit(partition, index)` on its loop for each partition of the topic that has its main here
// (not for those that are gone), then `done` on `here`. `not_open(index, why)` for those that could
// not be opened.
using NotOpen = std::function<void(std::uint32_t, const std::string&)>;
void for_each_partition(CoreLoop& here, const std::shared_ptr<const Topic>& topic,
                        std::function<void(Partition&, std::uint32_t)> visit, net::Task done,
                        const NotOpen& not_open = {});

// Runs `done` on a loop when the last holder lets go of it: for work that is spread over loops.
class OnLastRelease {
 public:
  OnLastRelease(CoreLoop& home, net::Task done) : home_(home), done_(std::move(done)) {}
  ~OnLastRelease();
  OnLastRelease(const OnLastRelease&) = delete;
  OnLastRelease& operator=(const OnLastRelease&) = delete;

 private:
  CoreLoop& home_;
  net::Task done_;
};

// Control loop, or any: `done` runs on `home` when every loop has applied the images published
// before, and has opened their partitions.
void after_all_loops(Node& node, CoreLoop& home, net::Task done);
// For a change of the metadata: `done` on `home` when every loop has it, or at once when it was
// refused.
StatusDone when_known(CoreLoop& home, StatusDone done);

}  // namespace andyx::server
