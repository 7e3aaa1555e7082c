#include "server/kafka/data/offsets_topic.h"

#include <utility>

#include "protocol/net/loop.h"
#include "server/base/log.h"
#include "server/broker/session/session.h"
#include "server/core/batch/kafka_records.h"
#include "server/kafka/data/requested_topic.h"

namespace andyx::server::kafka {
namespace {

// The batch has no leader epoch, so consumers do not check their position after a failover.
SharedBytes offsets_batch_of(const VisibleOffsets& visible) {
  if (visible.from == visible.to) return {};
  batch::KafkaBatchWriter writer(0);
  for (const auto& [offset, record] : visible.page.records) {
    writer.add({.key = record.key,
                .payload = record.value.empty() ? batch::kNull : std::string_view(record.value),
                .headers = {}},
               record.time_us / 1'000, static_cast<std::uint32_t>(offset - visible.from));
  }
  // Monitors wait for the last record, so a hidden one becomes the tombstone of a nameless group.
  if (visible.page.records.empty() || visible.page.records.back().first + 1 < visible.to) {
    writer.add({.key = std::string_view("\0\2\0\0", 4), .payload = batch::kNull, .headers = {}},
               net::wall_time_us() / 1'000,
               static_cast<std::uint32_t>(visible.to - 1 - visible.from));
  }
  batch::Header header;
  header.base_offset = visible.from;
  header.count = static_cast<std::uint32_t>(visible.to - visible.from);
  header.main_epoch = ~MainEpoch{0};
  return writer.finish(header);
}

wire::ErrorCode offsets_error_code(Session* session, const Error& error) {
  if (is_access_denied(error)) return wire::ErrorCode::kTopicAuthorizationFailed;
  if (error.code != ErrorCode::kLimitReached) return wire::ErrorCode::kNotLeaderOrFollower;
  if (session != nullptr && session->not_reported(error.message))
    log::warn(error.message, {{"remedy", error.remedy()}});
  return wire::ErrorCode::kKafkaStorageError;
}

}  // namespace

void read_offsets_topic(const ExchangePtr& exchange, std::int32_t partition, OffsetsRead wanted,
                        std::move_only_function<void(OffsetsBatch)> done) {
  const std::string path = topic_path(exchange->name_space(), kOffsetsTopicName);
  const auto admitted = admit<Action::kOffsetList>(*exchange->session(), {.path = path});
  if (!admitted) return done({offsets_error_code(nullptr, admitted.error())});
  Session& session = admitted->session();
  if (wanted.max_bytes > 0 &&
      !session.access().permits(session, {Right::kDescribe, AclOperation::kRead},
                                Place::of_topic(session.image(), path)))
    return done({wire::ErrorCode::kTopicAuthorizationFailed});
  const auto index = static_cast<std::uint32_t>(partition);
  if (index >= kGroupPartitions) return done({wire::ErrorCode::kUnknownTopicOrPartition});
  read_offsets_log(
      *admitted, exchange->name_space(), index, wanted,
      [exchange, wanted, done = std::move(done)](const Result<VisibleOffsets>& visible) mutable {
        if (!visible) return done({offsets_error_code(exchange->session(), visible.error())});
        const OffsetsPage& page = visible->page;
        if (page.end != 0 && wanted.from > page.end)
          return done({wire::ErrorCode::kOffsetOutOfRange});
        done({.start = static_cast<std::int64_t>(page.start),
              .end = static_cast<std::int64_t>(page.end),
              .records = offsets_batch_of(*visible)});
      });
}

}  // namespace andyx::server::kafka
