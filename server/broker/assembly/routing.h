// From a request to the loop that owns what it is about, and back.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "server/broker/assembly/broker_loop.h"
#include "server/broker/loop/across_loops.h"
#include "server/broker/replica/partition.h"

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
Result<Partition*> find_main_here(CoreLoop& loop, PartitionId id, Position known_at);

// Runs `visit(partition, index)` on its loop for each partition of the topic that has its main here
// (not for those that are gone), then `done` on `here`. `not_open(index, why)` for those that could
// not be opened.
using NotOpen = std::function<void(std::uint32_t, const std::string&)>;
void for_each_partition(CoreLoop& here, const std::shared_ptr<const Topic>& topic,
                        std::function<void(Partition&, std::uint32_t)> visit, net::Task done,
                        const NotOpen& not_open = {});

}  // namespace andyx::server
