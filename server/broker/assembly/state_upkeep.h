// Reports the problems and the use of the limits that concern a loop's partitions, and expires
// their idle producers even if nothing is written. The first loop of the controller also reports
// the limits of the metadata.
//
// Thread: its loop. Owned by BrokerLoop.
#pragma once

#include <cstdint>

#include "server/broker/loop/ignored_configs.h"
#include "server/core/metadata/metadata_usage.h"

namespace andyx::server {

class BrokerLoop;

class StateUpkeep {
 public:
  explicit StateUpkeep(BrokerLoop& loop) : loop_(loop) {}

  // Visits each partition once every 10 seconds.
  void every_second();

 private:
  void expire_producers();
  void report_partitions();
  void report_metadata();

  BrokerLoop& loop_;
  MetadataUsage metadata_;
  IgnoredConfigs ignored_configs_;
  std::uint64_t seconds_ = 0;
  TimeUs expired_at_us_ = 0;
};

}  // namespace andyx::server
