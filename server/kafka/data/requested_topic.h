// A topic as a Kafka request names it, and the checks that precede an operation on its partitions.
//
// Thread: the connection's loop, within the call of the handler.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/api/admission.h"
#include "server/broker/log/read_request.h"
#include "server/core/metadata/image.h"
#include "server/kafka/errors.h"
#include "server/kafka/exchange.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {

struct Rejection {
  wire::ErrorCode code{};
  std::string message{};
};

class RequestedTopic {
 public:
  RequestedTopic(const Exchange& exchange, std::string_view name);
  RequestedTopic(const Exchange& exchange, const TopicUuid& id);

  // Returns null if the topic does not exist.
  const Topic* topic() const { return topic_.get(); }

  // Admits an action on the topic, which `resource` must not name. A missing permission is reported
  // before a missing topic, so that the response does not reveal which topics exist.
  template <Action action>
  std::expected<Admitted<action>, Rejection> admit(Resource resource = {}) const {
    resource.path = missing_path_;
    resource.topic = topic_ ? topic_->id : 0;
    auto admitted = server::admit<action>(session_, std::move(resource));
    if (!admitted) return std::unexpected(rejection_of(admitted.error()));
    if (!topic_) return std::unexpected(missing_);
    return std::move(*admitted);
  }

  // Returns kNone if the existing topic has this partition, and `leader_epoch` is its current epoch
  // or is not specified.
  wire::ErrorCode check_partition(std::int32_t index, std::int32_t leader_epoch = -1) const;

 private:
  Rejection rejection_of(const Error& error) const;

  Session& session_;
  bool by_id_ = false;
  std::shared_ptr<const Topic> topic_;
  std::string missing_path_;
  Rejection missing_;
};

// Returns the main epoch that a request specifies, or 0 if it specifies none.
inline MainEpoch main_epoch_of(std::int32_t leader_epoch) {
  return leader_epoch > 0 ? static_cast<MainEpoch>(leader_epoch) : 0;
}

inline Isolation isolation_of(std::int8_t isolation_level) {
  return isolation_level == 1 ? Isolation::kReadCommitted : Isolation::kReadUncommitted;
}

// Returns the code for a failed read of a partition. Consumers treat REQUEST_TIMED_OUT as fatal
// there, so temporary failures get a code after which they retry.
wire::ErrorCode read_error_code_of(const Error& error);

}  // namespace andyx::server::kafka
