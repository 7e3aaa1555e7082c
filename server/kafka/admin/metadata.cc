// Metadata: the brokers, the topics and the leaders of their partitions. It also creates missing
// topics if the client and the server both allow that.
#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "server/api/topics.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/group/group_coordinators.h"
#include "server/kafka/admin/cluster.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/admin/topic_configs.h"
#include "server/kafka/broker_departures.h"
#include "server/kafka/errors.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

using TopicMetadata = wire::MetadataResponse::MetadataResponseTopic;

// A client asks again for a topic that is not created within these bounds.
constexpr std::size_t kMaxCreationsPerRequest = 500;
constexpr std::uint64_t kMaxCreationWaitMs = 2'000;
constexpr std::uint64_t kMaxCatchUpWaitMs = 5'000;

constexpr std::int16_t kFirstWithNullTopicName = 12;

// A topic that the request names.
struct TopicToDescribe {
  std::string_view name;
  wire::Uuid id{};  // not zero: the topic is requested by its id
  bool authorized = false;
  wire::ErrorCode if_missing = wire::ErrorCode::kUnknownTopicOrPartition;
};

class MetadataCall : public std::enable_shared_from_this<MetadataCall> {
 public:
  MetadataCall(ExchangePtr exchange, wire::MetadataRequest request)
      : exchange_(std::move(exchange)), loop_(exchange_->loop()), request_(std::move(request)) {}

  void start() {
    const auto admitted =
        admit<Action::kFindTopics>(*exchange_->session(), {.bytes = exchange_->request_bytes()});
    if (!admitted && !is_access_denied(admitted.error())) return exchange_->close(admitted.error());
    admitted_ = admitted.has_value();
    collect_topics();
    if (!admitted) return respond();
    if (wants_all_topics())
      return respond_when_caught_up(loop_.net_loop().now_ms() + kMaxCatchUpWaitMs);
    const bool may_be_outdated = !check_caught_up_since_start(loop_);

    std::vector<TopicToDescribe*> missing;
    for (TopicToDescribe& topic : topics_) {
      const auto found = look_up(topic);
      if (may_be_outdated) topic.if_missing = wire::ErrorCode::kLeaderNotAvailable;
      if (!found && topic.id != wire::Uuid{}) {
        topic.authorized = true;
        continue;
      }
      const std::string path =
          found ? topic_path(exchange_->name_space(), name_of(**found)) : path_of(topic);
      topic.authorized = check_topic(*admitted, path, false).has_value();
      if (topic.authorized && !found && found.error().code == ErrorCode::kUnknownTopic &&
          (request_.allow_auto_topic_creation || topic.name == kOffsetsTopicName) &&
          topic.name != "__transaction_state" && missing.size() < kMaxCreationsPerRequest)
        missing.push_back(&topic);
    }
    if (missing.empty()) return respond();
    create(*admitted, missing);
  }

 private:
  bool wants_all_topics() const {
    return !request_.topics || (exchange_->version() == 0 && request_.topics->empty());
  }

  // The response cannot say that a list may be incomplete. Closing the connection makes the client
  // ask another node.
  void respond_when_caught_up(std::uint64_t until_ms) {
    const Status current = check_caught_up_since_start(loop_);
    if (current) return respond();
    if (loop_.net_loop().now_ms() >= until_ms) return exchange_->close(current.error());
    loop_.when_image(loop_.image().position + 1, until_ms,
                     [self = shared_from_this(), until_ms](bool has_changed) {
                       self->respond_when_caught_up(has_changed ? until_ms : 0);
                     });
  }

  // Skips repetitions, with which a small request could cause a huge response.
  void collect_topics() {
    if (wants_all_topics()) return;
    std::set<std::pair<wire::Uuid, std::string_view>> seen;
    for (const auto& topic : *request_.topics) {
      const std::string_view name = topic.topic_id == wire::Uuid{} ? topic.name.value_or("") : "";
      if (seen.emplace(topic.topic_id, name).second) topics_.push_back({name, topic.topic_id});
    }
  }

  std::string path_of(const TopicToDescribe& topic) const {
    return topic_path(exchange_->name_space(), topic.name);
  }

  std::string name_of(const Topic& topic) const {
    return topic.internal() ? std::string(kOffsetsTopicName)
                            : kafka_name(topic.name, exchange_->name_space());
  }

  Result<std::shared_ptr<const Topic>> look_up(const TopicToDescribe& topic) const {
    if (topic.id == wire::Uuid{})
      return find_listed_topic(loop_.image(), exchange_->name_space(), topic.name);
    if (is_offsets_topic(loop_.image(), {}, {}, topic.id)) return loop_.image().group_topic();
    if (auto found = find_topic(loop_.image(), topic.id)) return found;
    return fail(ErrorCode::kUnknownTopic, "there is no topic with this id");
  }

  void create(const Admitted<Action::kFindTopics>& admitted,
              const std::vector<TopicToDescribe*>& missing) {
    const auto pending =
        std::make_shared<OnLastRelease>(loop_, [self = shared_from_this()] { self->respond(); });
    std::size_t started = 0;
    for (TopicToDescribe* topic : missing) {
      const auto name = TopicName::parse(path_of(*topic));
      const bool is_offsets = topic->name == kOffsetsTopicName;
      if (!is_offsets && !may_auto_create(admitted, *name)) {
        Session& session = admitted.session();
        const Place place = Place::of_topic(loop_.image(), name->path());
        // A consumer waits for its topic, but a producer would only block without knowing why.
        if (loop_.node().config.auto_create_topics &&
            session.access().permits(session, Right::kProduce, place) &&
            !session.access().permits(session, kAutoCreate, place))
          topic->if_missing = wire::ErrorCode::kTopicAuthorizationFailed;
        continue;
      }
      topic->if_missing = wire::ErrorCode::kLeaderNotAvailable;
      ++started;
      if (is_offsets)
        locate_coordinator(loop_, 0, [pending](const Result<NodeId>&) {});
      else
        auto_create_topic(admitted, *name, new_topic_config(loop_.image(), *name),
                          [pending](const Status&) {});
    }
    if (started == 0) return;
    // Without a controller, the client must still learn about its other topics. No image reaches
    // this position, so the callback runs when the time is up.
    loop_.when_image(std::numeric_limits<Position>::max(),
                     loop_.net_loop().now_ms() + kMaxCreationWaitMs,
                     [weak = weak_from_this()](bool) {
                       if (const auto self = weak.lock()) self->respond();
                     });
  }

  void respond() {
    if (std::exchange(responded_, true) || exchange_->session() == nullptr) return;
    brokers_ = listed_brokers(*exchange_);
    // A client without permissions learns only the address that it has connected to.
    if (!admitted_) {
      std::erase_if(brokers_, [this](const ListedBroker& broker) {
        return std::cmp_not_equal(broker.id, loop_.node().config.node_id);
      });
    }
    wire::MetadataResponse response;
    for (const ListedBroker& broker : brokers_) {
      response.brokers.push_back(
          {.node_id = broker.id, .host = broker.host, .port = broker.port, .rack = broker.rack});
    }
    if (admitted_ && !topics_.empty() && exchange_->state<ClientSoftware>().is_librdkafka)
      list_departed_brokers(response);
    response.cluster_id = cluster_id_text(loop_.image());
    response.controller_id = listed_controller(*exchange_, brokers_);
    if (admitted_ && wants_all_topics()) list_namespace(response.topics);
    for (const TopicToDescribe& topic : topics_) response.topics.push_back(describe(topic));
    if (admitted_ && request_.include_cluster_authorized_operations) {
      response.cluster_authorized_operations =
          cluster_operations(*exchange_->session(), exchange_->name_space());
    }
    exchange_->respond(response);
  }

  // Producers and consumers name their topics. An admin client names none when it looks for the
  // brokers to send ListGroups or ListTransactions to, and would wait for an offline one.
  void list_departed_brokers(wire::MetadataResponse& response) const {
    for (const auto& broker : exchange_->departures().lingering()) {
      auto& listed = response.brokers.emplace_back();
      listed.node_id = static_cast<std::int32_t>(broker.id);
      listed.host = broker.listener.host;
      listed.port = broker.listener.port;
      if (!broker.zone.empty()) listed.rack = broker.zone;
    }
  }

  void list_namespace(std::vector<TopicMetadata>& out) const {
    const Session& session = *exchange_->session();
    each_topic_in(loop_.image(), exchange_->name_space(), [&](const auto& topic) {
      if (session.access().shows(session, *topic))
        out.push_back(describe(topic, topic->name.topic));
    });
    if (const auto offsets = listed_offsets_topic(*exchange_))
      out.push_back(describe(offsets, name_of(*offsets)));
  }

  TopicMetadata describe(const TopicToDescribe& requested) const {
    const bool by_id = requested.id != wire::Uuid{};
    const auto found = look_up(requested);
    if (found && requested.authorized) {
      return describe(*found, by_id ? name_of(**found) : std::string(requested.name));
    }
    TopicMetadata out;
    out.topic_id = requested.id;
    out.name = std::string(requested.name);
    if (by_id && exchange_->version() >= kFirstWithNullTopicName) out.name.reset();
    if (!requested.authorized)
      out.error_code = wire::ErrorCode::kTopicAuthorizationFailed;
    else if (by_id)
      out.error_code = wire::ErrorCode::kUnknownTopicId;
    else if (found.error().code == ErrorCode::kBadName)
      out.error_code = wire::ErrorCode::kInvalidTopicException;
    else
      out.error_code = requested.if_missing;
    return out;
  }

  TopicMetadata describe(const std::shared_ptr<const Topic>& topic, std::string name) const {
    TopicMetadata out;
    out.name = std::move(name);
    out.is_internal = topic->internal();
    out.topic_id = topic_uuid(loop_.image(), topic->id);
    if (request_.include_topic_authorized_operations)
      out.topic_authorized_operations = topic_operations(*exchange_->session(), topic);
    out.partitions.reserve(topic->partitions().size());
    for (const PartitionRecord& record : topic->partitions())
      describe_partition(record, brokers_, out.partitions.emplace_back());
    return out;
  }

  ExchangePtr exchange_;
  CoreLoop& loop_;
  wire::MetadataRequest request_;
  std::vector<TopicToDescribe> topics_;
  std::vector<ListedBroker> brokers_;
  bool admitted_ = false;
  bool responded_ = false;
};

}  // namespace

void metadata(ExchangePtr exchange, wire::MetadataRequest request) {
  when_announced(exchange, [call = std::make_shared<MetadataCall>(exchange, std::move(request))] {
    call->start();
  });
}

}  // namespace andyx::server::kafka
