// A topic that one fault has to itself, and the records that it must contain. It belongs to the
// fiber that creates it. Its functions block, and retry until they succeed.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "tests/sim/cluster/kafka/client.h"

namespace andyx::simulation::kafka {

class RecordedTopic {
 public:
  // Forgets what was known about an earlier topic of this name.
  RecordedTopic(World& world, std::string name, std::int32_t partitions);

  const std::string& name() const { return name_; }
  std::int32_t partitions() const { return static_cast<std::int32_t>(values_.size()); }

  // Creates the topic on these nodes, which take turns as the mains. Without nodes, the controller
  // chooses.
  void create(const std::vector<NodeId>& replicas = {});
  // Write one batch with acks=all.
  void write(std::int32_t partition, std::size_t records);
  void write_to_all(std::size_t records);
  // Sends each partition a Fetch from its start and a record with acks=0, and awaits no response.
  void touch_all();
  // Permits the loss of the partition's present records from `offset` on, and of no others.
  void excuse(std::int32_t partition, std::int64_t offset);
  // Fails the run under `rule` unless every other acknowledged record is at its offset.
  void verify(std::string_view rule);

 private:
  Client client_;
  const std::string name_;
  std::vector<std::map<std::int64_t, std::int64_t>> values_;  // by partition and offset
};

}  // namespace andyx::simulation::kafka
