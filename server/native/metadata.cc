// Where the mains of topics are; for producers it creates what is missing.

#include "server/api/append.h"
#include "server/api/topics.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/encoding/topic_info.h"
#include "server/native/handlers.h"
#include "server/native/list_page.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxTopicsPerRequest = 10'000;

// As many of them as fit into one answer.
void send_metadata(const Image& image, std::uint64_t max_of_node, const WantedTopics& wanted,
                   Reply reply) {
  reply.body(protocol::Body::MetadataReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    ListPage page(builder);
    std::vector<flatbuffers::Offset<protocol::TopicMetadata>> topics;
    // The clients of 0.7.0 require both flags.
    const bool accepts_nulls = true, supports_keys = true;
    for (const WantedTopic& one : wanted) {
      if (!page.takes(one.topic ? 2 + (*one.topic)->partitions().size() : 2)) break;
      auto requested = builder.CreateString(one.name);
      flatbuffers::Offset<protocol::TopicInfo> info;
      flatbuffers::Offset<protocol::ErrorReply> error;
      if (one.topic)
        info = make_topic_info(builder, **one.topic,
                               [](std::uint32_t, protocol::PartitionInfoBuilder&) {});
      else
        error = make_error(builder, one.topic.error());
      const auto limit =
          one.topic ? static_cast<std::uint32_t>(max_message_bytes(**one.topic, max_of_node)) : 0;
      const std::int64_t dedup_window_ms =
          one.topic ? std::int64_t{(*one.topic)->effective.dedup_window_ms} : -1;
      const auto partitioner =
          one.topic ? static_cast<protocol::Partitioner>((*one.topic)->effective.partitioner)
                    : protocol::Partitioner::xxh3;
      topics.push_back(protocol::CreateTopicMetadata(
          builder, info, requested, error, limit, dedup_window_ms, partitioner, accepts_nulls,
          supports_keys, one.topic && (*one.topic)->effective.key_index));
    }
    std::vector<flatbuffers::Offset<protocol::NodeInfo>> nodes;
    // Those first that can serve a client now.
    const auto serves = [](const NodeRecord& node) {
      return node.alive && (node.roles & kBrokerRole) != 0;
    };
    for (const bool first : {true, false}) {
      for (const NodeRecord& node : image.nodes) {
        if (serves(node) != first || node.left_behind) continue;
        nodes.push_back(
            protocol::CreateNodeInfo(builder, node.id, builder.CreateString(node.host), node.port));
      }
    }
    auto cluster = builder.CreateString(image.cluster_id.text());
    auto node_vector = builder.CreateVector(nodes);
    auto topic_vector = builder.CreateVector(topics);
    return protocol::CreateMetadataReply(builder, image.position, cluster, node_vector,
                                         topic_vector);
  });
}

}  // namespace

void handle(Admitted<Action::kFindTopics> admitted, const protocol::MetadataRequest& body,
            Reply reply) {
  std::vector<std::string> names;
  if (body.topics() != nullptr) {
    if (body.topics()->size() > kMaxTopicsPerRequest) {
      return reply.error({.code = ErrorCode::kLimitReached,
                          .message = "the request specifies more than " +
                                     std::to_string(kMaxTopicsPerRequest) + " topics",
                          .specific_remedy = "Split the topics over several requests."});
    }
    for (const auto* name : *body.topics()) names.push_back(name->str());
  }
  CoreLoop& here = admitted.loop();
  find_topics(std::move(admitted), names, body.for_produce(),
              [&here, reply = std::move(reply)](const WantedTopics& found) mutable {
                send_metadata(here.image(), here.node().config.max_message_bytes, found,
                              std::move(reply));
              });
}

}  // namespace andyx::server
