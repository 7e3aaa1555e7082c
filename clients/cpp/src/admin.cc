#include "andyx/admin.h"

#include <algorithm>
#include <utility>

#include "clients/cpp/src/ask.h"
#include "clients/cpp/src/wire_type.h"
#include "protocol/base/names.h"

namespace andyx::client {
namespace {

Result<std::string> path_of(const std::string& topic) {
  auto name = TopicName::parse(topic);
  if (!name) return std::unexpected(name.error());
  return name->path();
}

// Operators can also move the partitions of the server's hidden topics, and elect their mains.
Result<std::string> placed_path_of(const std::string& topic) {
  if (topic.starts_with(".system/")) return topic;
  return path_of(topic);
}

Result<DiskResult> disk_result_of(const ReplyFrame& reply) {
  const auto* body = reply.frame->body_as_DiskReply();
  if (body == nullptr || body->partitions() == nullptr) return unexpected_response("the request");
  DiskResult result{.unlisted = body->unlisted(), .note = flatbuffers::GetString(body->note())};
  for (const protocol::DiskPartition* one : *body->partitions()) {
    result.partitions.push_back({flatbuffers::GetString(one->topic()), one->partition(),
                                 flatbuffers::GetString(one->directory()), one->start_offset(),
                                 one->end_offset(), flatbuffers::GetString(one->note())});
  }
  return result;
}

Result<Page<TopicInfo>> topics_of(const ReplyFrame& reply) {
  return page_of(reply.frame->body_as_TopicReply(), &protocol::TopicReply::topics, topic_info);
}

Result<Page<SubscriptionInfo>> subscriptions_of(const ReplyFrame& reply) {
  return page_of(reply.frame->body_as_SubscriptionReply(),
                 &protocol::SubscriptionReply::subscriptions, subscription_info);
}

Result<Page<ProducerInfo>> producers_of(const ReplyFrame& reply) {
  const auto* body = reply.frame->body_as_ProducerReply();
  auto page = page_of(body, &protocol::ProducerReply::producers, producer_info);
  if (page && body->note() != nullptr)
    for (auto& producer : page->entries) producer.note = body->note()->str();
  return page;
}

bool is_specified(const DeliverySettings& settings) {
  return settings.ack_timeout_ms || settings.max_deliveries || settings.backoff_ms ||
         settings.max_backoff_ms || settings.where || settings.key ||
         settings.delete_after_idle_ms || settings.max_unconfirmed_acks || settings.max_rate ||
         settings.max_age_ms || settings.dead_letter_expired;
}

flatbuffers::Offset<protocol::DeliverySettings> settings_in(flatbuffers::FlatBufferBuilder& builder,
                                                            const DeliverySettings& settings) {
  if (!is_specified(settings)) return {};
  const auto if_set = [&builder](const std::optional<std::string>& text) {
    return text ? builder.CreateString(*text) : flatbuffers::Offset<flatbuffers::String>();
  };
  const auto where = if_set(settings.where);
  const auto key = if_set(settings.key);
  protocol::DeliverySettingsBuilder out(builder);
  out.add_filter_where(where);
  out.add_filter_key(key);
  if (settings.delete_after_idle_ms) out.add_delete_after_idle_ms(*settings.delete_after_idle_ms);
  if (settings.ack_timeout_ms) out.add_ack_timeout_ms(*settings.ack_timeout_ms);
  if (settings.max_deliveries) out.add_max_deliveries(*settings.max_deliveries);
  if (settings.backoff_ms) out.add_backoff_ms(*settings.backoff_ms);
  if (settings.max_backoff_ms) out.add_max_backoff_ms(*settings.max_backoff_ms);
  if (settings.max_unconfirmed_acks) out.add_max_unconfirmed_acks(*settings.max_unconfirmed_acks);
  if (settings.max_rate) out.add_max_rate(*settings.max_rate);
  // A larger value would become negative, and -1 means "unspecified".
  if (settings.max_age_ms)
    out.add_max_age_ms(
        static_cast<std::int64_t>(std::min<std::uint64_t>(*settings.max_age_ms, INT64_MAX)));
  if (settings.dead_letter_expired)
    out.add_dead_letter_expired(*settings.dead_letter_expired ? 1 : 0);
  return out.Finish();
}

Result<SubscriptionInfo> change_pause(ClientImpl& client, const std::string& topic,
                                      const std::string& name, protocol::PauseChange change,
                                      std::uint64_t duration_ms) {
  const auto path = path_of(topic);
  ANDYX_TRY(path);
  const auto fill = [path = *path, name, change,
                     duration_ms](flatbuffers::FlatBufferBuilder& builder) {
    const auto topic_text = builder.CreateString(path);
    const auto name_text = builder.CreateString(name);
    protocol::SubscriptionAlterBuilder out(builder);
    out.add_topic(topic_text);
    out.add_name(name_text);
    out.add_pause(change);
    out.add_pause_ms(duration_ms);
    return body_of(protocol::Body::SubscriptionAlter, out.Finish());
  };
  return ask_one<SubscriptionInfo>(client, fill, Repeat::kYes, subscriptions_of);
}

constexpr MainEpoch kAnyEpoch = 0;  // the request goes on to the main wherever that is

struct Target {
  TopicId topic_id = 0;
  NodeId main = 0;
  bool cached = false;

  // Returns true if the topic may have been deleted and created again since it was cached.
  bool is_outdated(const Error& error) const {
    return cached && error.code == ErrorCode::kUnknownTopic;
  }
};

enum class Lookup : std::uint8_t { kMayBeCached, kFresh };

// On the client's thread.
void find_partition(ClientImpl& client, const std::string& topic, std::uint32_t partition,
                    Lookup lookup, std::function<void(Result<Target>)> done) {
  const auto path = path_of(topic);
  if (!path) return done(std::unexpected(path.error()));
  const TopicMetadata* const recent = client.recent_topic().find(*path, client.loop().now_ms());
  if (lookup == Lookup::kMayBeCached && recent != nullptr && partition < recent->partitions.size())
    return done(Target{recent->topic_id, recent->partitions[partition].main, true});
  client.cluster().topic(*path, false, [=, &client](const Result<TopicMetadata>& found) {
    if (!found) return done(std::unexpected(found.error()));
    client.recent_topic().store(*path, *found, client.loop().now_ms());
    if (partition < found->partitions.size())
      return done(Target{found->topic_id, found->partitions[partition].main});
    done(no_such_partition(*path, partition, found->partitions.size()));
  });
}

Result<ReadResult> read_result(std::uint32_t partition, Offset offset, const ReplyFrame& reply) {
  const auto* body = reply.frame->body_as_ReadReply();
  if (body == nullptr) return unexpected_response("a read request");
  ReadResult out{.messages = {},
                 .next_offset = offset,
                 .start_offset = body->start_offset(),
                 .committed_offset = body->committed_offset()};
  if (body->batches() == nullptr || body->batches()->size() == 0) return out;
  const auto at = static_cast<std::size_t>(body->batches()->data() - reply.bytes.data());
  auto bytes = reply.bytes.slice(at, body->batches()->size());
  const auto split = batch::split_batches(bytes.span());
  if (!split) return std::unexpected(split.error());
  std::vector<OffsetRange> ranges;  // compaction and transactions leave gaps between batches
  for (const ByteSpan one : *split) {
    const batch::Header header = *batch::read_header(one);  // split_batches() has checked it
    if (header.end_offset() <= offset) continue;
    if (!ranges.empty() && ranges.back().last + 1 == header.base_offset)
      ranges.back().last = header.last_offset();
    else
      ranges.push_back({std::max(offset, header.base_offset), header.last_offset()});
  }
  if (ranges.empty()) return out;
  out.next_offset = ranges.back().last + 1;
  auto messages = MessageBatch::open(partition, std::move(bytes), std::move(ranges));
  if (!messages) return std::unexpected(messages.error());
  out.messages = std::move(*messages);
  if (const auto* cancelled = body->cancelled())
    out.messages.mark_cancelled({cancelled->begin(), cancelled->end()});
  return out;
}

// On the client's thread.
void begin_read(ClientImpl& client, const std::string& topic, std::uint32_t partition,
                Offset offset, std::uint32_t max_bytes, std::uint32_t max_wait_ms, bool browsing,
                std::function<void(Result<ReadResult>)> done,
                Lookup lookup = Lookup::kMayBeCached) {
  find_partition(client, topic, partition, lookup, [=, &client](const Result<Target>& target) {
    if (!target) return done(std::unexpected(target.error()));
    const auto fill = request(protocol::CreateRead, target->topic_id, partition, kAnyEpoch, offset,
                              max_bytes, max_wait_ms, browsing);
    client.cluster().call(
        target->main, fill, Repeat::kYes,
        [=, &client](const Reply& reply) {
          if (!reply && target->is_outdated(reply.error())) {
            return begin_read(client, topic, partition, offset, max_bytes, max_wait_ms, browsing,
                              done, Lookup::kFresh);
          }
          if (!reply) return done(std::unexpected<Error>(reply.error()));
          done(read_result(partition, offset, *reply));
        },
        max_wait_ms);
  });
}

Result<ClusterStatus> cluster_status_in(const ReplyFrame& reply) {
  const auto* in = reply.frame->body_as_ClusterStatusReply();
  if (in == nullptr) return unexpected_response("a cluster status request");
  return cluster_status_of(*in);
}

Result<CompactionStatus> compaction_status_in(const ReplyFrame& reply) {
  const auto* in = reply.frame->body_as_CompactionReply();
  if (in == nullptr) return unexpected_response("a compaction request");
  return compaction_status_of(*in);
}

Result<ErasureStatus> erasure_status_in(const ReplyFrame& reply) {
  const auto* in = reply.frame->body_as_ErasureReply();
  if (in == nullptr) return unexpected_response("an erasure request");
  return erasure_status_of(*in);
}

Result<StopAdvice> advice_of(const ReplyFrame& reply) {
  const auto* in = reply.frame->body_as_SafeToStopReply();
  if (in == nullptr) return unexpected_response("a safe-to-stop request");
  return StopAdvice{in->safe(), in->why() == nullptr ? std::string() : in->why()->str(),
                    in->permanent()};
}

struct BackupPart {
  std::uint64_t version = 0, total_bytes = 0;
  std::vector<std::uint8_t> bytes;
};

Result<BackupPart> backup_part_of(const ReplyFrame& reply) {
  const auto* in = reply.frame->body_as_MetadataSnapshotPart();
  if (in == nullptr || in->bytes() == nullptr || in->bytes()->size() == 0)
    return unexpected_response("a metadata backup request");
  return BackupPart{in->version(), in->total_bytes(), {in->bytes()->begin(), in->bytes()->end()}};
}

Result<std::vector<std::uint8_t>> read_backup(ClientImpl& client, std::uint64_t at_least) {
  std::vector<std::uint8_t> all;
  std::uint64_t version = 0, total_bytes = 0;
  do {
    const auto fill = request(protocol::CreateMetadataBackup, version, all.size(), at_least);
    const auto part = ask<BackupPart>(client, 0, fill, Repeat::kYes, backup_part_of);
    if (!part) return std::unexpected(part.error());
    version = part->version;
    total_bytes = part->total_bytes;
    all.insert(all.end(), part->bytes.begin(), part->bytes.end());
  } while (all.size() < total_bytes);
  return all;
}

constexpr int kBackupAttempts = 10;  // another backup may come in between, or another node answer

}  // namespace

// ---- Topics ----

Result<TopicInfo> Admin::create_topic(const std::string& topic, const TopicSpec& spec) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_one<TopicInfo>(*impl_,
                            request(protocol::CreateTopicCreate, *path, spec.partitions,
                                    spec.replication_factor, spec.async, spec.compacted),
                            Repeat::kNo, topics_of);
}

Result<TopicInfo> Admin::alter_topic(const std::string& topic, const TopicChange& change) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_one<TopicInfo>(
      *impl_,
      request(protocol::CreateTopicAlter, *path, change.partitions, change.replication_factor),
      Repeat::kYes, topics_of);
}

Status Admin::delete_topic(const std::string& topic) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_done(*impl_, request(protocol::CreateTopicDelete, *path), Repeat::kNo);
}

Status Admin::delete_topic_and_outputs(const std::string& topic) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_done(*impl_, request(protocol::CreateTopicDelete, *path, true), Repeat::kNo);
}

Result<std::vector<TopicInfo>> Admin::list_topics(const std::string& prefix) {
  const auto fill_after = [&](const std::string& after) {
    return request(protocol::CreateTopicList, prefix, after);
  };
  return ask_pages<TopicInfo>(*impl_, fill_after, topics_of,
                              [](const TopicInfo& topic) { return topic.topic; });
}

Result<TopicInfo> Admin::describe_topic(const std::string& topic) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_one<TopicInfo>(*impl_, request(protocol::CreateTopicDescribe, *path), Repeat::kYes,
                            topics_of);
}

Status Admin::purge_topic(const std::string& topic, Start before, std::int32_t partition) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_done(*impl_, request(protocol::CreateTopicPurge, *path, start_of(before), partition),
                  Repeat::kNo);
}

Status Admin::cancel_message(const std::string& topic, std::uint32_t partition, Offset offset) {
  const auto path = path_of(topic);
  ANDYX_TRY(path);
  return ask_done(*impl_, request(protocol::CreateTopicCancel, *path, partition, offset),
                  Repeat::kYes);
}

Result<CompactionStatus> Admin::compact_topic(const std::string& topic, std::int32_t partition) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask<CompactionStatus>(*impl_, 0, request(protocol::CreateTopicCompact, *path, partition),
                               Repeat::kYes, compaction_status_in);
}

Result<CompactionStatus> Admin::compaction_status(const std::string& topic,
                                                  std::int32_t partition) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask<CompactionStatus>(*impl_, 0,
                               request(protocol::CreateCompactionStatus, *path, partition),
                               Repeat::kYes, compaction_status_in);
}

// ---- Subscriptions ----

Result<SubscriptionInfo> Admin::create_subscription(const std::string& topic,
                                                    const std::string& name,
                                                    const SubscriptionSpec& spec) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  const bool queue = spec.type == SubscriptionType::kQueue;
  const auto fill = [path = *path, name, spec, queue](flatbuffers::FlatBufferBuilder& builder) {
    const auto start = start_of(spec.start);
    const auto delivery = settings_in(builder, spec.delivery);
    const auto topic_text = builder.CreateString(path);
    return body_of(protocol::Body::SubscriptionCreate,
                   protocol::CreateSubscriptionCreate(
                       builder, topic_text, builder.CreateString(name), wire_type(spec.type),
                       wire_mode(spec.type, spec.mode), &start, spec.key_ordered, queue, delivery));
  };
  return ask_one<SubscriptionInfo>(*impl_, fill, Repeat::kNo, subscriptions_of);
}

Result<SubscriptionInfo> Admin::alter_subscription(const std::string& topic,
                                                   const std::string& name,
                                                   const SubscriptionChange& change) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  const auto fill = [path = *path, name, change](flatbuffers::FlatBufferBuilder& builder) {
    const auto delivery = settings_in(builder, change.delivery);
    const auto topic_text = builder.CreateString(path);
    const auto name_text = builder.CreateString(name);
    protocol::SubscriptionAlterBuilder out(builder);
    out.add_topic(topic_text);
    out.add_name(name_text);
    out.add_set_type(change.type.has_value());
    if (change.type) out.add_type(wire_type(*change.type));
    out.add_queue(change.type == SubscriptionType::kQueue);
    out.add_set_mode(change.mode.has_value());
    if (change.mode) out.add_mode(static_cast<protocol::SubscriptionMode>(*change.mode));
    out.add_set_key_ordered(change.key_ordered.has_value());
    out.add_key_ordered(change.key_ordered.value_or(false));
    out.add_delivery(delivery);
    return body_of(protocol::Body::SubscriptionAlter, out.Finish());
  };
  return ask_one<SubscriptionInfo>(*impl_, fill, Repeat::kYes, subscriptions_of);
}

Result<SubscriptionInfo> Admin::pause_subscription(const std::string& topic,
                                                   const std::string& name,
                                                   std::uint64_t duration_ms) {
  return change_pause(*impl_, topic, name, protocol::PauseChange::pause, duration_ms);
}

Result<SubscriptionInfo> Admin::resume_subscription(const std::string& topic,
                                                    const std::string& name) {
  return change_pause(*impl_, topic, name, protocol::PauseChange::resume, 0);
}

Status Admin::delete_subscription(const std::string& topic, const std::string& name) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_done(*impl_, request(protocol::CreateSubscriptionDelete, *path, name), Repeat::kNo);
}

Result<std::vector<SubscriptionInfo>> Admin::list_subscriptions(const std::string& topic) {
  std::string note;
  return list_subscriptions(topic, note);
}

Result<std::vector<SubscriptionInfo>> Admin::list_subscriptions(const std::string& topic,
                                                                std::string& note) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_all<SubscriptionInfo>(
      *impl_, request(protocol::CreateSubscriptionList, *path), Repeat::kYes,
      [&note](const ReplyFrame& reply) {
        const auto* body = reply.frame->body_as_SubscriptionReply();
        note = flatbuffers::GetString(body != nullptr ? body->note() : nullptr);
        return subscriptions_of(reply);
      });
}

Result<SubscriptionInfo> Admin::describe_subscription(const std::string& topic,
                                                      const std::string& name) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  const auto fill = request(protocol::CreateSubscriptionDescribe, *path, name);
  return ask_one<SubscriptionInfo>(*impl_, fill, Repeat::kYes, subscriptions_of);
}

Status Admin::reset_subscription(const std::string& topic, const std::string& name, Start to,
                                 std::int32_t partition) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_done(*impl_,
                  request(protocol::CreateSubscriptionReset, *path, name, start_of(to), partition),
                  Repeat::kNo);
}

// ---- Producers ----

Result<ProducerInfo> Admin::create_producer(const std::string& topic, const std::string& name,
                                            ProducerInstance instance) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  const auto fill = request(protocol::CreateProducerCreate, *path, name,
                            static_cast<protocol::ProducerInstance>(instance));
  return ask_one<ProducerInfo>(*impl_, fill, Repeat::kYes, producers_of);
}

Status Admin::delete_producer(const std::string& topic, const std::string& name) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_done(*impl_, request(protocol::CreateProducerDelete, *path, name), Repeat::kNo);
}

Result<std::vector<ProducerInfo>> Admin::list_producers(const std::string& topic) {
  const auto path = path_of(topic);
  if (!path) return std::unexpected(path.error());
  const auto fill_after = [&](const std::string& after) {
    return request(protocol::CreateProducerList, *path, after);
  };
  return ask_pages<ProducerInfo>(*impl_, fill_after, producers_of,
                                 [](const ProducerInfo& producer) { return producer.name; });
}

// ---- Scopes, data and the node ----

Scopes Admin::scopes() { return Scopes(impl_); }
Users Admin::users() { return Users(impl_); }

Result<ReadResult> Admin::read(const std::string& topic, std::uint32_t partition, Offset offset,
                               std::uint32_t max_bytes, std::uint32_t max_wait_ms) {
  return impl_->wait<ReadResult>([&](auto done) {
    begin_read(*impl_, topic, partition, offset, max_bytes, max_wait_ms, browsing_,
               std::move(done));
  });
}

void Admin::read(const std::string& topic, std::uint32_t partition, Offset offset,
                 std::uint32_t max_bytes, std::uint32_t max_wait_ms,
                 std::function<void(Result<ReadResult>)> done) {
  impl_->begin<ReadResult>(
      [=, impl = impl_.get(), browsing = browsing_](auto read) {
        begin_read(*impl, topic, partition, offset, max_bytes, max_wait_ms, browsing,
                   std::move(read));
      },
      std::move(done));
}

Result<OffsetInfo> Admin::lookup_offset(const std::string& topic, std::uint32_t partition,
                                        Start at) {
  ProducerId blocking_producer = 0;
  return lookup_readable(topic, partition, at, blocking_producer);
}

Result<OffsetInfo> Admin::lookup_readable(const std::string& topic, std::uint32_t partition,
                                          Start at, ProducerId& blocking_producer) {
  const auto convert = [&blocking_producer](const ReplyFrame& reply) -> Result<OffsetInfo> {
    const auto* body = reply.frame->body_as_LookupOffsetReply();
    if (body == nullptr) return unexpected_response("a lookup request");
    blocking_producer = body->blocking_producer_id();
    return OffsetInfo{body->offset(), body->start_offset(), body->committed_offset()};
  };
  for (Lookup lookup = Lookup::kMayBeCached;; lookup = Lookup::kFresh) {
    const auto target = impl_->wait<Target>(
        [&](auto done) { find_partition(*impl_, topic, partition, lookup, std::move(done)); });
    if (!target) return std::unexpected(target.error());
    const auto fill =
        request(protocol::CreateLookupOffset, target->topic_id, partition, start_of(at));
    auto found = ask<OffsetInfo>(*impl_, target->main, fill, Repeat::kYes, convert);
    if (found || !target->is_outdated(found.error())) return found;
  }
}

Result<NodeStatus> Admin::node_status() {
  const auto convert = [](const ReplyFrame& reply) -> Result<NodeStatus> {
    const auto* body = reply.frame->body_as_NodeStatusReply();
    if (body == nullptr) return unexpected_response("a node status request");
    return node_status_of(*body);
  };
  return ask<NodeStatus>(*impl_, 0, request(protocol::CreateNodeStatus), Repeat::kYes, convert);
}

Result<NodeDiagnostics> Admin::node_diagnostics() {
  const auto convert = [](const ReplyFrame& reply) -> Result<NodeDiagnostics> {
    const auto* body = reply.frame->body_as_NodeStatusReply();
    if (body == nullptr) return unexpected_response("a node status request");
    return NodeDiagnostics{flatbuffers::GetString(body->configuration()),
                           flatbuffers::GetString(body->metrics())};
  };
  return ask<NodeDiagnostics>(*impl_, 0, request(protocol::CreateNodeStatus, true), Repeat::kYes,
                              convert);
}

// ---- The cluster: any node answers, or passes the request on to the controller ----

Result<std::vector<std::uint8_t>> Admin::metadata_backup() {
  const auto status = cluster_status();
  if (!status) return std::unexpected(status.error());
  auto read = read_backup(*impl_, status->version);
  for (int i = 1; i < kBackupAttempts && !read; ++i) {
    if (read.error().code != ErrorCode::kOffsetOutOfRange) break;
    read = read_backup(*impl_, status->version);
  }
  return read;
}

Result<ClusterStatus> Admin::cluster_status() {
  return ask<ClusterStatus>(*impl_, 0, request(protocol::CreateClusterStatus), Repeat::kYes,
                            cluster_status_in);
}

Status Admin::node_remove(NodeId node) {
  return ask_done(*impl_, request(protocol::CreateNodeRemove, node), Repeat::kNo);
}

Status Admin::node_drain(NodeId node, bool on) {
  return ask_done(*impl_, request(protocol::CreateNodeDrain, node, on), Repeat::kYes);
}

Status Admin::node_demote(NodeId node, bool on) {
  if (node == 0) return fail(ErrorCode::kBadArgument, "0 is not a valid node id");
  return ask_done(*impl_, request(protocol::CreateNodeDemote, node, on), Repeat::kYes);
}

Status Admin::set_automatic_demotion(bool on) {
  return ask_done(*impl_, request(protocol::CreateNodeDemote, NodeId{0}, on), Repeat::kYes);
}

Status Admin::finish_upgrade() {
  return ask_done(*impl_, request(protocol::CreateUpgradeFinish), Repeat::kYes);
}

Status Admin::node_replace(NodeId node, bool accept_data_loss) {
  return ask_done(*impl_, request(protocol::CreateNodeReplace, node, accept_data_loss),
                  Repeat::kYes);
}

Status Admin::balance_pause(bool paused) {
  return ask_done(*impl_, request(protocol::CreateBalancePause, paused, std::int64_t{-1}),
                  Repeat::kYes);
}

Status Admin::set_move_rate(std::uint64_t bytes_per_second) {
  const auto rate = static_cast<std::int64_t>(std::min<std::uint64_t>(bytes_per_second, INT64_MAX));
  return ask_done(*impl_, request(protocol::CreateBalancePause, false, rate), Repeat::kYes);
}

Result<DiskResult> Admin::disk_command(NodeId node, const DiskCommand& command) {
  constexpr std::uint32_t kOpenDiskMs = 120'000;
  const auto path = command.topic.empty() ? Result<std::string>("") : placed_path_of(command.topic);
  if (!path) return std::unexpected(path.error());
  return ask<DiskResult>(
      *impl_, 0,
      request(protocol::CreateDiskCommand, node, static_cast<protocol::DiskAction>(command.action),
              command.directory, *path, command.partition, command.accept_data_loss),
      Repeat::kNo, disk_result_of, kOpenDiskMs);
}

Result<ErasureStatus> Admin::erase_deleted(NodeId node) {
  return ask<ErasureStatus>(*impl_, 0, request(protocol::CreateClusterErase, node), Repeat::kYes,
                            erasure_status_in);
}

Result<ErasureStatus> Admin::erasure_status(NodeId node) {
  return ask<ErasureStatus>(*impl_, 0, request(protocol::CreateErasureStatus, node), Repeat::kYes,
                            erasure_status_in);
}

Result<StopAdvice> Admin::safe_to_stop(NodeId node) {
  return ask<StopAdvice>(*impl_, 0, request(protocol::CreateSafeToStop, node), Repeat::kYes,
                         advice_of);
}

Status Admin::partition_move(const std::string& topic, std::uint32_t partition, NodeId to,
                             NodeId from) {
  const auto path = placed_path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_done(*impl_, request(protocol::CreatePartitionMove, *path, partition, to, from),
                  Repeat::kNo);
}

Status Admin::partition_elect(const std::string& topic, std::uint32_t partition, NodeId to,
                              bool accept_data_loss) {
  const auto path = placed_path_of(topic);
  if (!path) return std::unexpected(path.error());
  return ask_done(*impl_,
                  request(protocol::CreatePartitionElect, *path, partition, to, accept_data_loss),
                  Repeat::kNo);
}

}  // namespace andyx::client
