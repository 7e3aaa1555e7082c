#include "server/cluster/prober.h"

#include <limits>
#include <utility>

namespace andyx::server {
namespace {

constexpr std::uint32_t kProbeTimeoutMs = 1'000;

frame::Body write_ping(flatbuffers::FlatBufferBuilder& builder) {
  return {static_cast<std::uint8_t>(protocol::Body::Ping), protocol::CreatePing(builder).Union()};
}

void note_probe_error(Sighting& sighting, const Error& error) {
  if (error.code == ErrorCode::kUnsupportedVersion) sighting.server_version = "0.2.0 or older";
  sighting.problem = error.message;
  sighting.remedy = error.code == ErrorCode::kUnauthorized ? error.remedy() : "";
}

}  // namespace

// A hello with this id is never rejected as a duplicate or an outdated incarnation.
NodeLinksOptions for_probes(NodeLinksOptions options) {
  options.self = std::numeric_limits<NodeId>::max();
  options.metadata_group = {};
  options.probe = true;
  return options;
}

struct Prober::Round {
  std::weak_ptr<bool> alive;
  NodeCard self;
  bool promise = false;
  std::vector<Sighting> sightings;
  Done done;
  std::size_t open = 0;

  void finish_one() {
    if (--open == 0) done(std::move(sightings));
  }
};

Prober::Prober(net::Loop& loop, NodeLinksOptions options)
    : links_(NodeLinks::create(loop, for_probes(std::move(options)))) {}

void Prober::probe(const NodeCard& self, bool promise, std::vector<Sighting> targets, Done done) {
  const auto round =
      std::make_shared<Round>(Round{alive_, self, promise, std::move(targets), std::move(done), 1});
  for (std::size_t index = 0; index < round->sightings.size(); ++index) {
    const auto address = net::Address::parse(round->sightings[index].address);
    if (!address) continue;
    ++round->open;
    // The hello identifies a node even if its response to the probe does not arrive.
    links_->call(*address, write_ping, kProbeTimeoutMs,
                 [this, round, index, address = *address](const Result<NodeFrame>& pong) {
                   if (round->alive.expired()) return;
                   if (!pong) note_probe_error(round->sightings[index], pong.error());
                   round->sightings[index].refused = !pong && pong.error().refused;
                   greeted(round, index, address);
                 });
  }
  round->finish_one();
}

void Prober::greeted(const std::shared_ptr<Round>& round, std::size_t index,
                     const net::Address& address) {
  const auto hello = links_->hello_at(address);
  if (!hello) return round->finish_one();
  Sighting& sighting = round->sightings[index];
  sighting.server_version = hello->server_version;
  if (const auto cluster_id = Uuid::parse(hello->cluster_id)) {  // in case no more is learned
    sighting.answer = {
        .card = {.endpoint = {.node = hello->node, .incarnation = hello->incarnation},
                 .cluster_id = *cluster_id}};
  }
  const auto bytes = encode(Probe{sighting.listed, round->promise, sighting.expected_node,
                                  sighting.address, round->self});
  const auto fill = [&bytes](flatbuffers::FlatBufferBuilder& builder) {
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::NodeProbe),
                       protocol::CreateNodeProbe(builder, builder.CreateVector(bytes)).Union()};
  };
  links_->call(address, fill, kProbeTimeoutMs, [round, index](const Result<NodeFrame>& frame) {
    if (round->alive.expired()) return;
    Sighting& answered = round->sightings[index];
    if (!frame) {
      note_probe_error(answered, frame.error());
    } else if (const auto* reply = frame->frame->body_as_NodeProbeReply()) {
      answered.answer = decode_probe_answer({reply->answer()->data(), reply->answer()->size()});
    }
    round->finish_one();
  });
}

std::vector<Sighting> probe_now(const NodeLinksOptions& options, const NodeCard& self, bool promise,
                                std::vector<Sighting> targets) {
  if (targets.empty()) return targets;
  auto loop = net::Loop::create();
  if (!loop) return targets;
  std::unique_ptr<Prober> prober;
  (*loop)->post([&] {
    prober = std::make_unique<Prober>(**loop, options);
    prober->probe(self, promise, targets, [&](std::vector<Sighting> sightings) {
      targets = std::move(sightings);
      (*loop)->post([&] {
        prober.reset();
        (*loop)->stop();
      });
    });
  });
  (*loop)->run();
  return targets;
}

}  // namespace andyx::server
