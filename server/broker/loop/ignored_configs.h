// Finds the topics with a Kafka configuration that version 0.3.0 stored without applying it. Such a
// value could lose or reject data, so it still has no effect.
//
// Thread: one calls update(), and any calls list(). Owned by Node.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "server/core/metadata/image.h"

namespace andyx::server {

class IgnoredConfigs {
 public:
  static constexpr std::string_view kRemedy =
      "Delete the configuration. If you want it to take effect, then set it again.";
  struct Finding {
    TopicName topic;
    std::string summary;
  };

  // Visits only the topics that have changed, and logs new findings.
  void update(std::shared_ptr<const Image> image);
  std::vector<Finding> list(std::size_t at_most) const;

 private:
  std::shared_ptr<const Image> image_ = std::make_shared<const Image>();
  mutable std::mutex mutex_;
  std::map<TopicId, Finding> findings_;
};

}  // namespace andyx::server
