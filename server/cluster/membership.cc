#include "server/cluster/membership.h"

#include <algorithm>
#include <deque>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <sstream>
#include <utility>

#include "protocol/base/durable_file.h"
#include "server/base/log.h"
#include "server/cluster/node_links.h"

namespace andyx::server {
namespace {

constexpr const char* kNodesFile = "/nodes";
constexpr std::uint32_t kLookMs = 50;     // whether it was cancelled
constexpr std::uint32_t kMeetMs = 1'000;  // for a node to say that it is there
// How long a node id may be in use before a join fails: the session of a node that has just been
// stopped needs time to expire.
constexpr std::uint64_t kConflictMs = 4'000;

std::vector<KnownNode> others_of(const protocol::NodeJoinReply& reply) {
  std::vector<KnownNode> nodes;
  if (reply.peers() == nullptr) return nodes;
  for (const auto* peer : *reply.peers()) {
    if (nodes.size() == limits::kMaxNodes || peer->host() == nullptr) continue;
    nodes.push_back({peer->node_id(),
                     {peer->host()->str(), peer->port()},
                     peer->peer_port(),
                     peer->peer_life()});
  }
  return nodes;
}

// One join, on a loop of its own.
class Join {
 public:
  Join(net::Loop& loop, const JoinRequest& request, const std::atomic<bool>& cancelled)
      : loop_(loop),
        request_(request),
        cancelled_(cancelled),
        links_(NodeLinks::create(loop, {.self = request.node.node_id,
                                        .incarnation = request.node.incarnation,
                                        .tls = request.tls,
                                        .credentials = request.credentials})),
        timer_(loop.timer()),
        look_(loop.timer()) {}

  void start() {
    look_->start(kLookMs, kLookMs, [this] {
      if (cancelled_) finish(fail(ErrorCode::kShuttingDown, "this node is shutting down"));
    });
    look_round();
  }
  Result<Joined>& outcome() { return outcome_; }

 private:
  // Who is there? All are asked at once: those that are not cost the others nothing.
  void look_round() {
    refusal_.reset();
    not_heard_ = request_.addresses.size();
    const auto ping = [](flatbuffers::FlatBufferBuilder& builder) {
      return frame::Body{static_cast<std::uint8_t>(protocol::Body::Ping),
                         protocol::CreatePing(builder).Union()};
    };
    for (const net::Address& address : request_.addresses) {
      links_->call(address, ping, std::min(request_.call_timeout_ms, kMeetMs),
                   [this, address](const Result<NodeFrame>& answer) { heard(address, answer); });
    }
  }

  void heard(const net::Address& address, const Result<NodeFrame>& answer) {
    if (finished_) return;
    --not_heard_;
    if (answer) {
      there_.push_back(address);
    } else {
      last_ = answer.error();
      if (is_final(last_.code)) refusal_ = refused_by(address);
    }
    if (!asking_) ask_next();
  }

  Error refused_by(const net::Address& address) const {
    return {.code = last_.code,
            .message = "cannot join the cluster through " + address.text() + ": " + last_.message,
            .specific_remedy = last_.specific_remedy,
            .cause = last_.cause};
  }

  // One at a time, so that this node is registered once.
  void ask_next() {
    asking_ = !there_.empty();
    if (!asking_) {
      if (not_heard_ > 0) return;
      return refusal_ ? finish(std::unexpected(*refusal_)) : pause();
    }
    const net::Address address = std::move(there_.front());
    there_.pop_front();
    const auto fill = [this](flatbuffers::FlatBufferBuilder& builder) { return body(builder); };
    links_->call(address, fill, request_.call_timeout_ms,
                 [this, address](const Result<NodeFrame>& answer) { answered(address, answer); });
  }

  frame::Body body(flatbuffers::FlatBufferBuilder& builder) const {
    const NodeSpec& node = request_.node;
    const auto disk = builder.CreateString(node.disk_id.text());
    const auto host = builder.CreateString(node.host);
    const auto cluster = builder.CreateString(
        request_.cluster_id.is_zero() ? std::string{} : request_.cluster_id.text());
    const auto zone = builder.CreateString(node.zone);
    const auto starts = builder.CreateVector(node.starts);
    const auto join = protocol::CreateNodeJoin(
        builder, node.node_id, disk, node.incarnation, host, node.port, node.peer_port, node.roles,
        cluster, node.intact, node.peer_life, std::to_underlying(node.feature_level), zone, starts,
        node.empty, node.new_peer, node.cold_start_us);
    return {static_cast<std::uint8_t>(protocol::Body::NodeJoin), join.Union()};
  }

  bool may_pass(ErrorCode code) {
    if (code != ErrorCode::kNodeConflict) return false;
    if (conflict_ms_ == 0) conflict_ms_ = loop_.now_ms();
    return loop_.now_ms() - conflict_ms_ < kConflictMs;
  }

  void answered(const net::Address& address, const Result<NodeFrame>& answer) {
    if (finished_) return;
    if (!answer) {
      last_ = answer.error();
      const bool ends = is_final(last_.code) && !may_pass(last_.code);
      return ends ? finish(std::unexpected(refused_by(address))) : ask_next();
    }
    const auto* reply = answer->frame->body_as_NodeJoinReply();
    const auto id =
        reply == nullptr ? std::nullopt : Uuid::parse(reply->cluster_id()->string_view());
    if (!id || id->is_zero()) {
      last_ = {ErrorCode::kBadFrame, address.text() + ": invalid response to the join request"};
      return ask_next();
    }
    if (!request_.cluster_id.is_zero() && *id != request_.cluster_id) {
      return finish(fail(ErrorCode::kWrongCluster,
                         address.text() + " belongs to cluster " + id->text() +
                             ", but this node's data directory belongs to cluster " +
                             request_.cluster_id.text()));
    }
    finish(Joined{*id, reply->version(), others_of(*reply), reply->metadata_group(),
                  reply->peer_life()});
  }

  void pause() {
    const auto now_ms = loop_.now_ms();
    if (said_ms_ == 0 || now_ms - said_ms_ >= request_.say_every_ms) {
      said_ms_ = now_ms;
      log::warn("could not join the cluster yet; retrying",
                {{"addresses", request_.addresses.size()},
                 {"error", last_.name()},
                 {"message", last_.message},
                 {"remedy", last_.remedy()}});
    }
    if (request_.give_up_ms != 0 && now_ms - began_ms_ >= request_.give_up_ms &&
        !is_final(last_.code))
      return finish(std::unexpected(last_));
    timer_->start(pause_ms_, 0, [this] { look_round(); });
    pause_ms_ = std::min(2 * pause_ms_, request_.max_pause_ms);
  }

  void finish(Result<Joined> outcome) {
    if (std::exchange(finished_, true)) return;
    outcome_ = std::move(outcome);
    timer_->stop();
    look_->stop();
    // The links cannot end from within one of their callbacks.
    loop_.post([this] {
      links_.reset();
      loop_.stop();
    });
  }

  net::Loop& loop_;
  const JoinRequest& request_;
  const std::atomic<bool>& cancelled_;
  std::unique_ptr<NodeLinks> links_;
  std::unique_ptr<net::Loop::Timer> timer_, look_;
  std::size_t not_heard_ = 0;       // of those that were asked whether they are there
  std::deque<net::Address> there_;  // not asked to join yet
  std::optional<Error> refusal_;    // of the hello: final where nobody else is there
  bool asking_ = false;
  std::uint32_t pause_ms_ = request_.pause_ms;
  std::uint64_t said_ms_ = 0;
  std::uint64_t began_ms_ = loop_.now_ms();
  std::uint64_t conflict_ms_ = 0;  // when the node id was first found to be in use
  Error last_{ErrorCode::kUnreachable, "no node has been contacted yet"};
  Result<Joined> outcome_ = fail(ErrorCode::kShuttingDown, "the join has not started");
  bool finished_ = false;
};

}  // namespace

bool is_final(ErrorCode code) {
  return code == ErrorCode::kWrongCluster || code == ErrorCode::kNodeConflict ||
         code == ErrorCode::kUnsupportedVersion || code == ErrorCode::kBadArgument ||
         code == ErrorCode::kLimitReached;
}

Result<Joined> join_cluster(const JoinRequest& request, const std::atomic<bool>& cancelled) {
  if (request.addresses.empty())
    return fail(ErrorCode::kBadArgument, "no address was specified for joining a cluster",
                "Specify the address of one of its nodes with --join.");
  auto loop = net::Loop::create();
  if (!loop) return std::unexpected(loop.error());
  std::unique_ptr<Join> join;
  (*loop)->post([&] {
    join = std::make_unique<Join>(**loop, request, cancelled);
    join->start();
  });
  (*loop)->run();
  return std::move(join->outcome());
}

std::vector<net::Address> nodes_of_newer_group(const NodeSpec& self, const Uuid& cluster_id,
                                               std::uint64_t group,
                                               const std::vector<net::Address>& nodes,
                                               const std::shared_ptr<tls::Client>& tls,
                                               std::shared_ptr<const link::Credentials> credentials,
                                               std::uint32_t timeout_ms) {
  auto loop = net::Loop::create();
  if (!loop || nodes.empty()) return {};
  std::unique_ptr<NodeLinks> links;
  std::size_t open = nodes.size();
  std::vector<net::Address> newer;
  const auto answered = [&](const net::Address& node, const Result<NodeFrame>& answer) {
    const auto* status = answer ? answer->frame->body_as_ClusterStatusReply() : nullptr;
    const bool ours = status != nullptr && status->cluster_id() != nullptr &&
                      status->cluster_id()->string_view() == cluster_id.text();
    if (ours && status->metadata_group() > group) newer.push_back(node);
    if (--open > 0) return;
    // The links cannot end from within one of their callbacks.
    (*loop)->post([&] {
      links.reset();
      (*loop)->stop();
    });
  };
  const auto fill = [](flatbuffers::FlatBufferBuilder& builder) {
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::ClusterStatus),
                       protocol::CreateClusterStatus(builder).Union()};
  };
  (*loop)->post([&] {
    links = NodeLinks::create(**loop, {.self = self.node_id,
                                       .incarnation = self.incarnation,
                                       .tls = tls,
                                       .credentials = std::move(credentials)});
    for (const net::Address& node : nodes) {
      links->call(node, fill, timeout_ms,
                  [&answered, node](const Result<NodeFrame>& answer) { answered(node, answer); });
    }
  });
  (*loop)->run();
  return newer;
}

std::vector<KnownNode> other_nodes(const Image& image, NodeId self) {
  std::vector<KnownNode> nodes;
  for (const NodeRecord& node : image.nodes) {
    if (node.id != self && !node.left_behind)
      nodes.push_back({node.id, {node.host, node.port}, node.peer_port, node.peer_life});
  }
  return nodes;
}

std::vector<KnownNode> read_known_nodes(const std::string& data_dir) {
  std::vector<KnownNode> nodes;
  std::ifstream file(data_dir + kNodesFile);
  for (std::string line; nodes.size() < limits::kMaxNodes && std::getline(file, line);) {
    std::istringstream words(line);
    KnownNode node;
    std::string address;
    if (!(words >> node.node >> address >> node.peer_port) || node.node == 0) continue;
    words >> node.peer_life;  // earlier versions wrote none
    auto parsed = net::Address::parse(address);
    if (!parsed) continue;
    node.address = std::move(*parsed);
    nodes.push_back(std::move(node));
  }
  return nodes;
}

// The file is first written when there is another node, and is never removed.
bool has_known_other_nodes(const std::string& data_dir) {
  std::error_code error;
  return std::filesystem::exists(data_dir + kNodesFile, error);
}

Status write_known_nodes(const std::string& data_dir, const std::vector<KnownNode>& nodes) {
  std::string lines;
  for (const KnownNode& node : nodes) {
    lines += std::to_string(node.node) + ' ' + node.address.text() + ' ' +
             std::to_string(node.peer_port) + ' ' + std::to_string(node.peer_life) + '\n';
  }
  return replace_file(data_dir + kNodesFile, lines);
}

}  // namespace andyx::server
