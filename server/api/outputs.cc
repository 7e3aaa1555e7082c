#include "server/api/outputs.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/base/try_done.h"
#include "server/api/append.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/memory/waiting_memory.h"
#include "server/broker/schemas/loop_schemas.h"
#include "server/broker/session/session.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/protection.h"

namespace andyx::server {
namespace {

// `topic` is null if the image lacks it. The error is retriable if the image may be too old.
Status check_output_target(const Image& image, const Topic* topic, const Output& output) {
  const OutputTarget& target = output.target;
  if (topic == nullptr)
    return fail(
        target.topic < image.next_topic_id ? ErrorCode::kUnknownTopic : ErrorCode::kOverloaded,
        "there is no topic with id " + std::to_string(target.topic) + " for an output");
  const auto partitions = static_cast<std::uint32_t>(topic->partitions().size());
  if (target.partition >= partitions)
    return fail(ErrorCode::kUnknownPartition, "topic " + topic->name.url() + " has no partition " +
                                                  std::to_string(target.partition));
  ANDYX_TRY(check_writable(image, *topic));
  if (!topic->effective.key_index) return {};
  return check_output_keys(output, partitions, batch::Partitioner{topic->effective.partitioner});
}

void admit_verified_outputs(CoreLoop& here, std::uint64_t session_id, std::span<Output> rest,
                            StatusDone done) {
  Session* const session = here.find_session(session_id);
  if (session == nullptr) return done(fail(ErrorCode::kConnectionLost, "the session has ended"));
  for (; !rest.empty(); rest = rest.subspan(1)) {
    Output& output = rest.front();
    const Resource resource{.topic = output.target.topic, .bytes = output.batch.size()};
    if (is_throttled(*session, Action::kProduce, resource)) {
      if (is_waiting_memory_full(here.node().memory))
        return done(fail(ErrorCode::kOverloaded, "too many requests are waiting for quotas"));
      return here.run_later(
          std::max<std::uint64_t>(session->usage().wait_ms(), 1),
          [&here, session_id, rest, owed = std::make_shared<StatusDone>(std::move(done))] {
            admit_verified_outputs(here, session_id, rest, std::move(*owed));
          });
    }
    if (auto admitted = admit<Action::kProduce>(*session, resource); !admitted) {
      if (admitted.error().code == ErrorCode::kUnauthorized && session->identity() &&
          !session->identity()->spec.producer.empty())
        admitted.error().specific_remedy =
            "Outputs have no producer name. Use credentials that are not restricted to one, and "
            "that may produce to the topic.";
      return done(std::unexpected(std::move(admitted.error())));
    }
    const auto topic = here.image().find_topic(output.target.topic);
    ANDYX_TRY_DONE(done, check_output_target(here.image(), topic.get(), output));
    output.target.created_us = topic->created_us;
    AppendRequest request{
        .partition = output.target.partition, .header = output.header, .batch = output.batch};
    ANDYX_TRY_DONE(done, check_append(here, topic, request));
    if (topic->effective.schema_validation == SchemaValidation::kOff ||
        broker_of(here).schemas().validation.passes_immediately(session_id, *topic, request))
      continue;
    return broker_of(here).schemas().validation.add(
        session_id, topic, std::move(request),
        [&here, session_id, rest,
         done = std::move(done)](const std::expected<AppendRequest, AppendRefusal>& valid) mutable {
          if (!valid) return done(std::unexpected(valid.error().error));
          admit_verified_outputs(here, session_id, rest.subspan(1), std::move(done));
        });
  }
  done({});
}

}  // namespace

void admit_outputs(Session& session, std::span<Output> outputs, StatusDone done) {
  ANDYX_TRY_DONE(done, verify_outputs(outputs));
  admit_verified_outputs(session.loop(), session.id(), outputs, std::move(done));
}

}  // namespace andyx::server
