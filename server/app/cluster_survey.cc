#include "server/app/cluster_survey.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <span>
#include <utility>

#include "protocol/net/uv_address.h"
#include "server/cluster/node_link.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kSurveyTimeoutMs = 3'000;
// A hello with this id is never rejected as a duplicate or an outdated incarnation.
constexpr NodeId kSurveyorId = std::numeric_limits<NodeId>::max();

// The outcome of one connection. After an error, the responses are incomplete.
struct SurveyVisit {
  net::Address address;
  NodeId node = 0;
  std::optional<Error> error{};
  std::vector<NodeFrame> responses{};  // in the order of the requests
};

// Connects once, and sends the requests one after the other.
class SurveyVisitor final : private NodeLink::Owner {
 public:
  SurveyVisitor(net::Loop& loop, const NodeLinksOptions& options, SurveyVisit& visit,
                std::span<const NodeLinks::Fill> requests, std::function<void()> done)
      : visit_(visit),
        requests_(requests),
        done_(std::move(done)),
        link_(loop, options, visit.address, {}, *this) {}

 private:
  void link_up(NodeLink&) override {
    visit_.node = link_.peer().node;
    send_next();
  }
  void link_down(NodeLink&, const Error& reason) override { finish(reason); }
  void link_pushed(NodeLink&, NodeFrame) override {}

  void send_next() {
    if (visit_.responses.size() == requests_.size()) return finish(std::nullopt);
    const std::uint64_t id = link_.new_id();
    link_.call(id, frame::FrameWriter().write(id, requests_[visit_.responses.size()]),
               kSurveyTimeoutMs, [this](const Result<NodeFrame>& response) {
                 if (!response) return finish(response.error());
                 visit_.responses.push_back(*response);
                 send_next();
               });
  }

  void finish(std::optional<Error> error) {
    if (!done_) return;
    visit_.error = std::move(error);
    std::exchange(done_, nullptr)();
    link_.end({ErrorCode::kShuttingDown, "the survey has ended"});
  }

  SurveyVisit& visit_;
  const std::span<const NodeLinks::Fill> requests_;
  std::function<void()> done_;
  NodeLink link_;
};

// Visits the addresses concurrently, as the node `self`, or as a client if that is 0.
std::vector<SurveyVisit> visit_addresses(NodeLinksOptions options, NodeId self,
                                         std::span<const net::Address> addresses,
                                         std::span<const NodeLinks::Fill> requests) {
  options.self = self;
  options.connect_timeout_ms = options.keep_alive_ms = kSurveyTimeoutMs;
  std::vector<SurveyVisit> visits;
  for (const net::Address& address : addresses) visits.push_back({address});
  if (visits.empty()) return visits;
  const auto loop = net::Loop::create();
  if (!loop) {
    for (SurveyVisit& visit : visits) visit.error = {ErrorCode::kTimedOut, loop.error().message};
    return visits;
  }
  std::vector<std::unique_ptr<SurveyVisitor>> visitors;
  std::size_t open = visits.size();
  const auto done = [&] {
    if (--open > 0) return;
    (*loop)->post([&] {
      visitors.clear();
      (*loop)->stop();
    });
  };
  (*loop)->post([&] {
    for (SurveyVisit& visit : visits)
      visitors.push_back(std::make_unique<SurveyVisitor>(**loop, options, visit, requests, done));
  });
  (*loop)->run();
  return visits;
}

// Tells a node that rejects the new configuration from one that does not serve anyway. These
// connections send no secret and no request, so they need not verify the node.
SurveyedNode examine_failure(const SurveyVisit& failed) {
  using State = SurveyedNode::State;
  SurveyedNode node{.id = failed.node, .error = failed.error->message};
  if (failed.error->code == ErrorCode::kUnreachable) return node;
  if (failed.error->code == ErrorCode::kTimedOut) {
    // Connections keep using the last address of a name that is gone, such as a deleted pod's.
    if (net::resolve_to_bind(failed.address)) node.state = State::kSilent;
    return node;
  }
  const auto unverified = tls::Client::create({.files = {}, .verify = false});
  for (const auto& tls : {std::shared_ptr<tls::Client>(), unverified.value_or(nullptr)}) {
    NodeLinksOptions anonymous;
    anonymous.tls = tls;
    const SurveyVisit visit = visit_addresses(anonymous, 0, {&failed.address, 1}, {}).front();
    if (!visit.error) {
      node.id = visit.node;
      break;
    }
    const ErrorCode code = visit.error->code;
    if (code != ErrorCode::kNotEncrypted && code != ErrorCode::kConnectionLost) return node;
  }
  node.state = State::kRejecting;
  return node;
}

// Keeps the controller's view, or else that of a node that knows a controller.
void take_cluster_status(ClusterSurvey& survey, NodeId from,
                         const protocol::ClusterStatusReply& status) {
  if (survey.is_from_controller || status.nodes() == nullptr) return;
  if (survey.controller != 0 && status.controller() != from) return;
  survey.controller = status.controller();
  survey.is_from_controller = status.controller() == from;
  survey.under_replicated = status.under_replicated();
  survey.members.clear();
  for (const protocol::ClusterNode* node : *status.nodes()) {
    const net::Address address{flatbuffers::GetString(node->host()), node->port()};
    const std::string_view verdict = flatbuffers::GetStringView(node->verdict());
    survey.members[node->node_id()] = {
        .address = address.text(),
        .is_alive = node->alive(),
        .status = flatbuffers::GetString(node->status()),
        .is_sick = !verdict.empty() && verdict != "healthy",
        .has_every_partition = node->copies() >= status.partitions()};
  }
}

void take_visit(ClusterSurvey& survey, const SurveyVisit& visit) {
  SurveyedNode& node = survey.nodes[visit.address.text()];
  if (visit.error) {
    node = examine_failure(visit);
    return;
  }
  const auto* own = visit.responses[0].frame->body_as_NodeStatusReply();
  const auto* cluster = visit.responses[1].frame->body_as_ClusterStatusReply();
  if (own == nullptr || cluster == nullptr) {
    node = {.state = SurveyedNode::State::kSilent, .error = "the response is invalid"};
    return;
  }
  node = {.state = SurveyedNode::State::kServing,
          .id = visit.node,
          .options = RolloutOptions::parse(flatbuffers::GetStringView(own->configuration()))};
  take_cluster_status(survey, visit.node, *cluster);
}

template <typename Table>
frame::Body survey_request(flatbuffers::Offset<Table> table) {
  return {static_cast<std::uint8_t>(protocol::BodyTraits<Table>::enum_value), table.Union()};
}

}  // namespace

ClusterSurvey survey_cluster(const NodeLinksOptions& options, std::vector<net::Address> addresses) {
  const std::vector<NodeLinks::Fill> requests{
      [](auto& builder) { return survey_request(protocol::CreateNodeStatus(builder, true)); },
      [](auto& builder) { return survey_request(protocol::CreateClusterStatus(builder)); }};
  ClusterSurvey survey;
  // The third round is for members that only the controller knows.
  for (int round = 0; round < 3; ++round) {
    std::erase_if(addresses, [&](const net::Address& address) {
      return !survey.nodes.try_emplace(address.text()).second;
    });
    for (const SurveyVisit& visit : visit_addresses(options, kSurveyorId, addresses, requests))
      take_visit(survey, visit);
    for (const auto& [id, member] : survey.members) {
      if (auto address = net::Address::parse(member.address)) addresses.push_back(*address);
    }
  }
  return survey;
}

std::optional<FeatureLevel> ask_feature_level(const NodeLinksOptions& options,
                                              const net::Address& address) {
  const NodeLinks::Fill request = [](auto& builder) {
    return survey_request(protocol::CreateClusterStatus(builder));
  };
  const SurveyVisit visit =
      visit_addresses(options, kSurveyorId, {&address, 1}, {&request, 1}).front();
  const auto* status =
      visit.error ? nullptr : visit.responses.front().frame->body_as_ClusterStatusReply();
  if (status == nullptr) return std::nullopt;
  return FeatureLevel{status->feature_level()};
}

SafeToStop ask_safe_to_stop(const NodeLinksOptions& options, const ClusterSurvey& survey,
                            NodeId node) {
  const auto controller = std::ranges::find_if(survey.nodes, [&](const auto& each) {
    return each.second.state == SurveyedNode::State::kServing &&
           each.second.id == survey.controller;
  });
  if (controller == survey.nodes.end()) return {false, "the controller did not respond"};
  const net::Address address = *net::Address::parse(controller->first);
  const NodeLinks::Fill request = [node](auto& builder) {
    return survey_request(protocol::CreateSafeToStop(builder, node));
  };
  const SurveyVisit visit =
      visit_addresses(options, kSurveyorId, {&address, 1}, {&request, 1}).front();
  if (visit.error) return {false, "the controller did not respond: " + visit.error->message};
  const auto* advice = visit.responses.front().frame->body_as_SafeToStopReply();
  if (advice == nullptr) return {false, "the response of the controller is invalid"};
  return {advice->safe(), flatbuffers::GetString(advice->why()), advice->permanent()};
}

}  // namespace andyx::server
