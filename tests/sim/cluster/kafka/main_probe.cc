#include "tests/sim/cluster/kafka/main_probe.h"

#include "tests/sim/cluster/kafka/producer.h"

namespace andyx::simulation::kafka {
namespace {

constexpr Time kProbeInterval = 20 * kMs;

KnownOffsets& probed_offsets() { return known_offsets()[{kProbedTopic, 0}]; }

// Sends requests without waiting for the earlier responses, so that a late one hides nothing.
template <typename Request>
class Pipeline {
 public:
  using OnSuccess = std::function<void(const Reply<Request>&)>;

  Pipeline(World& world, int max_in_flight, OnSuccess on_success = {})
      : client_(world), max_in_flight_(max_in_flight), on_success_(std::move(on_success)) {}
  Pipeline(const Pipeline&) = delete;
  ~Pipeline() {
    while (in_flight_ > 0) receive(kSecond);
  }

  // Returns whether send() can be called. It abandons the connection to any other address.
  bool prepare(const net::Address& address) {
    while (in_flight_ > 0 && connection_->has_response()) receive(0);
    if (!connection_ || !connection_->is_open() || connection_->host() != address.host) {
      connection_.emplace(client_.loop(), address);
      in_flight_ = 0;
    }
    return connection_->is_open() && in_flight_ < max_in_flight_;
  }
  void send(const Request& request, std::int16_t version) {
    connection_->send(request, version);
    ++in_flight_;
  }

 private:
  void receive(Time timeout) {
    const Reply<Request> reply = connection_->receive<Request>(timeout);
    --in_flight_;
    expect(Request::kApi.name, reply.error);
    count(reply.ok() ? "probe.successes" : "probe.errors");
    if (reply.ok() && on_success_) on_success_(reply);
  }

  Client client_;
  const int max_in_flight_;
  const OnSuccess on_success_;
  std::optional<Connection> connection_;
  int in_flight_ = 0;
};

constexpr int kMaxProbesInFlight = 100;

}  // namespace

MainProbe::MainProbe(World& world, Rng& rng, FindMain find_main, std::int32_t epoch)
    : world_(world), find_main_(std::move(find_main)), probed_(find_main_()) {
  const std::int32_t sent_epoch = rng.one_in(3) ? epoch : -1;
  // One kind of request could make the node notice that it was replaced, and so protect the other.
  const bool lists = !rng.one_in(3), fetches = !lists || rng.one_in(2);
  threads_.emplace_back([this] { produce(); });
  if (lists) threads_.emplace_back([this, sent_epoch] { list_offsets(sent_epoch); });
  if (fetches) threads_.emplace_back([this, sent_epoch] { fetch(sent_epoch); });
}

MainProbe::~MainProbe() {
  is_stopping_ = true;
  threads_.clear();
}

void MainProbe::produce() {
  Pipeline<api::ProduceRequest> pipeline(world_, 2, [](const Reply<api::ProduceRequest>& reply) {
    probed_offsets().note_committed(reply.responses.at(0).partition_responses.at(0).base_offset +
                                    1);
  });
  api::ProduceRequest request{std::nullopt, kAcksAll, 1'000};
  request.topic_data.push_back({.name = kProbedTopic});
  request.topic_data[0].partition_data.push_back(
      {0,
       {encode_batch({{.value = 1}},
                     {.producer_id = -1, .producer_epoch = -1, .base_sequence = -1})}});
  for (; !is_stopping_; sleep(4 * kProbeInterval)) {
    if (pipeline.prepare(find_main_())) pipeline.send(request, 12);
  }
}

void MainProbe::list_offsets(std::int32_t epoch) {
  Pipeline<api::ListOffsetsRequest> pipeline(world_, kMaxProbesInFlight);
  api::ListOffsetsRequest request{.replica_id = -1};
  request.topics.push_back({kProbedTopic, {{.current_leader_epoch = epoch, .timestamp = -1}}});
  for (; !is_stopping_; sleep(kProbeInterval)) {
    if (pipeline.prepare(probed_)) pipeline.send(request, 7);
  }
}

void MainProbe::fetch(std::int32_t epoch) {
  Pipeline<api::FetchRequest> pipeline(world_, kMaxProbesInFlight);
  api::FetchRequest request;
  request.topics.push_back({.topic = kProbedTopic});
  request.topics[0].partitions.push_back(
      {.current_leader_epoch = epoch, .partition_max_bytes = 1'000});
  for (; !is_stopping_; sleep(kProbeInterval)) {
    if (!pipeline.prepare(probed_)) continue;
    request.topics[0].partitions[0].fetch_offset = probed_offsets().committed;
    pipeline.send(request, epoch < 0 ? 8 : 12);
  }
}

}  // namespace andyx::simulation::kafka
