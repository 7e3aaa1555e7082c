#include "clients/cpp/src/cluster.h"

#include <algorithm>
#include <utility>

#include "clients/cpp/src/client_errors.h"
#include "clients/cpp/src/request.h"
#include "protocol/base/backoff.h"

namespace andyx::client {
namespace {

// A server that does not answer costs this much; the next one is tried beside it.
constexpr std::uint64_t kNextServerMs = 50;

}  // namespace

Cluster::Cluster(net::Loop& loop, ClusterOptions options)
    : loop_(loop), options_(std::move(options)), random_(options_.link.seed) {}

Cluster::~Cluster() = default;

std::uint64_t Cluster::random() { return next_random(random_); }

// ---- Requests ----

void Cluster::call(NodeId node, Fill fill, Repeat repeat, OnReply done, std::uint32_t extra_ms) {
  if (shut_down_) return done(std::unexpected(*shut_down_));
  const auto id = next_call_++;
  auto& call = calls_
                   .emplace(id, Call{.node = node,
                                     .fill = std::move(fill),
                                     .repeat = repeat,
                                     .done = std::move(done),
                                     .deadline = loop_.timer(),
                                     .retry = nullptr})
                   .first->second;
  const auto timeout_ms = options_.request_timeout_ms + extra_ms;
  call.deadline->start(timeout_ms, 0, [this, id, timeout_ms] {
    const Error& last = calls_.at(id).last_error;
    ReplyError error(Error{.code = ErrorCode::kTimedOut,
                           .message = "the request did not complete within " +
                                      std::to_string(timeout_ms) + " ms; the last error was " +
                                      std::string(last.name()) + ": " + last.message,
                           .specific_remedy = last.specific_remedy});
    if (last.code == ErrorCode::kWrongCluster) error.cause = ErrorCause::kClusterReplaced;
    error.stored = calls_.at(id).sent ? Storedness::kMaybeStored : Storedness::kNotStored;
    finish(id, std::unexpected(std::move(error)));
  });
  dispatch(id);
}

void Cluster::dispatch(std::uint64_t id) {
  auto& call = calls_.at(id);
  if (call.node != 0 && !nodes_.contains(call.node)) {
    call.needs_nodes = true;
    return ask_for_nodes();
  }
  auto* link = call.node == 0 ? control_ : link_to(call.node);
  if (link == nullptr || !link->up()) {
    call.last_error = last_error_;
    call.awaited = link;
    if (link != nullptr) link->add_user(this);  // link_up dispatches
    return;
  }
  call.sent = true;
  call.asked = link;
  call.awaited = nullptr;
  link->add_user(this);  // link_silent asks another one
  link->call(call.fill, [this, id, link, attempt = ++call.attempt](Reply reply) {
    const bool stopping = !reply && reply.error().code == ErrorCode::kShuttingDown;
    if (stopping && link == control_ && !shut_down_) leave_control();
    replied(id, attempt, std::move(reply));
  });
}

// Each may end another one.
void Cluster::dispatch_all(const std::vector<std::uint64_t>& ids) {
  for (const auto id : ids) {
    const auto found = calls_.find(id);
    if (found != calls_.end() && !found->second.sent && found->second.retry == nullptr)
      dispatch(id);
  }
}

void Cluster::replied(std::uint64_t id, std::uint32_t attempt, Reply reply) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;  // timed out, or somebody else was quicker
  auto& call = found->second;
  if (!reply) {
    if (attempt != call.attempt) return;  // another one has been asked meanwhile
    const auto& error = reply.error();
    const bool lost = error.code == ErrorCode::kConnectionLost;
    const bool harmless = call.repeat == Repeat::kYes || error.stored == Storedness::kNotStored;
    // Somebody has to make room first, which the caller should hear now.
    const bool retriable = error.retriable && error.code != ErrorCode::kDiskFull &&
                           error.code != ErrorCode::kObjectStoreUnavailable;
    if (!shut_down_ && (lost || retriable) && harmless) {
      if (error.code == ErrorCode::kNotInSync && call.last_error.code != error.code &&
          options_.on_warning)
        options_.on_warning({.code = "not_in_sync",
                             .topic = {},
                             .message = "waiting for replicas: " + error.message});
      call.last_error = error;
      call.sent = false;
      const bool first_redirect = error.node != 0 && !std::exchange(call.redirected, true);
      go_elsewhere(call, error);
      // Later ones with a back-off: two nodes may point at each other for a while.
      if (first_redirect) return dispatch(id);
      return retry_later(id, error.retry_after_ms);
    }
  }
  finish(id, std::move(reply));
}

void Cluster::go_elsewhere(Call& call, const ReplyError& error) {
  switch (error.code) {
    case ErrorCode::kNotMain:
    case ErrorCode::kNotController:
      call.node = error.node;
      break;
    case ErrorCode::kConnectionLost:
    case ErrorCode::kShuttingDown:
      call.node = 0;
      break;
    default:
      break;
  }
}

void Cluster::retry_later(std::uint64_t id, std::uint64_t at_least_ms) {
  auto& call = calls_.at(id);
  const auto wait_ms = backoff_ms(++call.failures, options_.link.backoff_min_ms,
                                  options_.link.backoff_max_ms, random_);
  call.retry = loop_.timer();
  call.retry->start(std::max(wait_ms, at_least_ms), 0, [this, id] {
    calls_.at(id).retry.reset();
    dispatch(id);
  });
}

void Cluster::finish(std::uint64_t id, Reply reply) {
  auto found = calls_.find(id);
  if (found == calls_.end()) return;
  auto done = std::move(found->second.done);
  calls_.erase(found);
  done(std::move(reply));
}

// ---- The nodes ----

NodeLink& Cluster::link_at(const net::Address& address) {
  auto& link = links_[address.text()];
  if (link == nullptr) {
    auto options = options_.link;
    options.seed = random();
    link = std::make_unique<NodeLink>(loop_, address, options);
  }
  return *link;
}

NodeLink* Cluster::link_to(NodeId node) {
  if (!shut_down_ && front_door_) return control_;
  const auto found = nodes_.find(node);
  if (found == nodes_.end() && node != 0) unknown_node_ = node;
  return found == nodes_.end() || shut_down_ ? nullptr : &link_at(found->second);
}

void Cluster::start(OnReady done) {
  on_ready_ = [this, done = std::move(done), pinned = !options_.link.cluster_id.empty(),
               deadline_ms = loop_.now_ms() + options_.connect_timeout_ms](Status status) mutable {
    if (!status) return done(std::move(status));
    if (!pinned) return check_other_servers(deadline_ms, std::move(done));
    for (const auto& [address, link] : links_) {
      if (link->last_failure()) warn_of_other_cluster(link->address(), *link->last_failure());
    }
    done({});
  };
  seek_timer_ = loop_.timer();
  ready_timer_ = loop_.timer();
  ready_timer_->start(options_.connect_timeout_ms, 0,
                      [this] { ready(std::unexpected(connect_error())); });
  seek_control();
}

// A silent server delays the start by at most a quarter of doubt_ms.
void Cluster::check_other_servers(std::uint64_t deadline_ms, OnReady done) {
  const std::uint64_t left_ms = deadline_ms - std::min(deadline_ms, loop_.now_ms());
  check_ = std::make_unique<ClusterCheck>(loop_, options_.link, control_->address());
  check_->start(options_.servers, std::min<std::uint64_t>(options_.link.doubt_ms / 4, left_ms),
                std::move(done), [this](const net::Address& address, const Error& reason) {
                  warn_of_other_cluster(address, reason);
                });
}

// A client with a configured cluster id skips other clusters while any server remains to be tried.
void Cluster::fail_start_if_only_other_clusters_respond() {
  bool other_cluster = false;
  for (const auto& server : options_.servers) {
    const auto& failure = link_at(server).last_failure();
    if (!failure) return;
    other_cluster = other_cluster || failure->code == ErrorCode::kWrongCluster;
  }
  if (other_cluster) ready(fail(ErrorCode::kWrongCluster, connect_error().message));
}

Status Cluster::check_not_replaced() const {
  Status status;
  for (const auto& [address, link] : links_) {
    if (link->up()) return {};
    const auto& failure = link->last_failure();
    if (failure && failure->code == ErrorCode::kWrongCluster) status = std::unexpected(*failure);
  }
  for (const net::Address& address : candidates()) {
    const auto found = links_.find(address.text());
    if (found == links_.end() || !found->second->last_failure()) return {};
  }
  return status;
}

// Warns once for each address. Does nothing if `reason` is another kind of error.
void Cluster::warn_of_other_cluster(const net::Address& address, const Error& reason) {
  if (reason.code != ErrorCode::kWrongCluster || !options_.on_warning) return;
  if (!warned_of_.insert(address.text()).second) return;
  options_.on_warning({.code = "wrong_cluster",
                       .topic = {},
                       .message = "this client stays with its cluster and does not use " +
                                  address.text() + ": " + reason.message});
}

// Reports the last failure of each server. A server that responded gives the most useful remedy.
Error Cluster::connect_error() const {
  Error error{ErrorCode::kUnreachable, {}};
  for (const auto& server : options_.servers) {
    if (!error.message.empty()) error.message += "; ";
    const auto link = links_.find(server.text());
    if (link == links_.end() || !link->second->last_failure()) {
      error.message += server.text() + ": no response yet";
      continue;
    }
    const Error& failure = *link->second->last_failure();
    if (!failure.message.contains(server.text())) error.message += server.text() + ": ";
    error.message += failure.message;
    const bool responded = failure.code != ErrorCode::kUnreachable &&
                           failure.code != ErrorCode::kTimedOut &&
                           failure.code != ErrorCode::kConnectionLost;
    if (responded) {
      error.specific_remedy = failure.remedy();
    } else if (error.specific_remedy.empty()) {
      error.specific_remedy = failure.specific_remedy;
    }
  }
  return error;
}

void Cluster::ready(Status status) {
  if (!on_ready_) return;
  ready_timer_.reset();
  std::exchange(on_ready_, nullptr)(std::move(status));
}

// ---- The control link ----

// The configured servers, then every node that metadata has named.
std::vector<net::Address> Cluster::candidates() const {
  auto all = options_.servers;
  if (front_door_) return all;
  for (const auto& [id, address] : nodes_) {
    const bool known =
        std::ranges::any_of(all, [&](const auto& one) { return one.text() == address.text(); });
    if (!known) all.push_back(address);
  }
  return all;
}

void Cluster::seek_control() {
  if (shut_down_ || control_ != nullptr) return;
  try_another();
  if (control_ != nullptr) return;
  seek_timer_->start(kNextServerMs, kNextServerMs, [this] {
    if (!try_another()) avoided_ = nullptr;  // better than none
  });
}

// The next one, beside those that are tried already. False: all of them are.
bool Cluster::try_another() {
  const auto all = candidates();
  for (std::size_t i = 0; i < all.size(); ++i) {
    auto& link = link_at(all[next_candidate_++ % all.size()]);
    if (&link == avoided_ || link.silent()) continue;
    if (std::ranges::find(sought_, &link) != sought_.end()) continue;
    if (link.up()) {
      use(link);
      return true;
    }
    sought_.push_back(&link);
    link.add_user(this);
    return true;
  }
  return false;
}

void Cluster::use(NodeLink& link) {
  seek_timer_->stop();
  control_ = &link;
  control_->add_user(this);
  for (auto* other : std::exchange(sought_, {})) {
    const bool awaited = std::ranges::any_of(
        calls_, [&](const auto& entry) { return entry.second.awaited == other; });
    if (other != control_ && !other->up() && !awaited) other->remove_user(this);
  }
  ready({});
  dispatch_all(
      calls_where([](const Call& call) { return call.waits_for(nullptr) && !call.needs_nodes; }));
  // So that any of them can take over when this one is gone.
  if (nodes_.empty()) ask_for_nodes();
}

// It is stopping, or no help: questions go to another one, where there is one.
void Cluster::leave_control() {
  if (candidates().size() < 2) return;
  avoided_ = std::exchange(control_, nullptr);
  seek_control();
}

void Cluster::doubt(const NodeLink& link) {
  // A front door has no part in what a main behind it does.
  if (shut_down_ || front_door_ || control_ == nullptr) return;
  const auto all = candidates();
  for (std::size_t i = 0; i < all.size(); ++i) {
    auto& other = link_at(all[next_candidate_++ % all.size()]);
    if (&other != &link && &other != control_ && other.up() && !other.silent()) return use(other);
  }
  leave_control();
}

// It may only be busy, and is not given up. But what any node can answer is asked of another one
// too; whose answer comes first counts.
void Cluster::link_silent(NodeLink& link) {
  if (shut_down_ || front_door_) return;
  if (&link == control_) leave_control();
  if (&link == control_) return;  // there is no other
  dispatch_all(calls_where([&](Call& call) {
    if (!call.sent || call.asked != &link || call.repeat != Repeat::kYes) return false;
    call.sent = false;
    call.node = 0;  // any node knows who has taken over
    return true;
  }));
}

void Cluster::link_up(NodeLink& link) {
  if (const auto* hello = link.hello()) {
    pin_cluster(*hello);
    front_door_ |= hello->front_door();
  }
  const auto waiting = calls_where([&](const Call& call) { return call.waits_for(&link); });
  if (control_ == nullptr && &link != avoided_) use(link);
  dispatch_all(waiting);
}

void Cluster::link_down(NodeLink& link, const Error& reason) {
  last_error_ = reason;
  if (shut_down_) return;
  const bool others_may_do =
      (reason.code == ErrorCode::kNotEncrypted || reason.code == ErrorCode::kWrongCluster) &&
      options_.servers.size() > 1;
  if (!on_ready_) warn_of_other_cluster(link.address(), reason);
  // Only a client that has started waits for its token file to be renewed.
  const Error failure = link.last_failure().value_or(reason);
  if (!failure.retriable() && failure.code != ErrorCode::kUnreachable && !others_may_do)
    ready(std::unexpected(failure));
  if (on_ready_) fail_start_if_only_other_clusters_respond();
  // Other nodes know the same users. What was refused on a living connection is found out again.
  if (reason.code == ErrorCode::kUnauthorized) {
    const auto waiting = calls_where(
        [&](const Call& call) { return call.waits_for(&link) || call.waits_for(nullptr); });
    for (const auto id : waiting) {
      if (calls_.contains(id)) finish(id, std::unexpected(ReplyError(reason)));
    }
  }
  if (&link == avoided_) avoided_ = nullptr;
  if (&link == control_) {
    control_ = nullptr;
    // Where there is no other it is the one that is waited for.
    sought_.push_back(&link);
    seek_control();
  } else if (control_ == nullptr) {
    try_another();
  }
  for (const auto id : calls_where([&](const Call& call) { return call.waits_for(&link); })) {
    auto& call = calls_.at(id);
    call.last_error = reason;
    call.node = 0;  // any node knows who has taken over
    call.awaited = nullptr;
    retry_later(id, 0);
  }
}

void Cluster::pin_cluster(const protocol::HelloReply& hello) {
  if (!options_.link.cluster_id.empty() || hello.cluster_id() == nullptr) return;
  options_.link.cluster_id = hello.cluster_id()->str();
  for (const auto& [address, link] : links_) link->pin_cluster(options_.link.cluster_id);
}

// ---- Their addresses ----

void Cluster::ask_for_nodes() {
  if (std::exchange(asking_for_nodes_, true)) return;
  call(0, request(protocol::CreateMetadataRequest), Repeat::kYes, [this](Reply reply) {
    asking_for_nodes_ = false;
    if (reply) {
      if (const auto* metadata = reply->frame->body_as_MetadataReply()) learn_nodes(*metadata);
    }
    nodes_asked();
  });
}

void Cluster::nodes_asked() {
  for (const auto id :
       calls_where([](Call& call) { return std::exchange(call.needs_nodes, false); })) {
    auto& call = calls_.at(id);
    if (!nodes_.contains(call.node)) call.node = 0;
    retry_later(id, 0);
  }
}

// Nodes learn of changes at different times: what an earlier answer names is not believed.
void Cluster::learn_nodes(const protocol::MetadataReply& reply) {
  if (reply.nodes() == nullptr || reply.nodes()->size() == 0 || reply.version() < nodes_version_)
    return;
  nodes_version_ = reply.version();
  const auto previous = std::exchange(nodes_, {});
  for (const auto* node : *reply.nodes()) {
    if (node->host() == nullptr) continue;
    const NodeId id = node->node_id();
    net::Address& address = nodes_[id] = {node->host()->str(), node->port()};
    if (address.host != "0.0.0.0" && address.host != "::") continue;
    // The node does not know its address, for example behind a mapped port. Use the one that works.
    if (const auto known = previous.find(id); known != previous.end()) address = known->second;
    for (const auto& [text, link] : links_) {
      if (link->up() && link->node() == id) address = link->address();
    }
  }
  const auto all = candidates();
  for (const auto& [address, link] : links_) {
    const bool gone = std::ranges::none_of(
        all, [&](const auto& one) { return one.text() == link->address().text(); });
    if (gone && link.get() != control_) link->remove_user(this);
  }
}

// ---- Metadata ----

void Cluster::topic(const std::string& path, bool for_produce, OnTopic done) {
  auto fill = [path, for_produce](flatbuffers::FlatBufferBuilder& builder) {
    const auto topics = builder.CreateVectorOfStrings(std::vector<std::string>{path});
    return body_of(protocol::Body::MetadataRequest,
                   protocol::CreateMetadataRequest(builder, topics, for_produce));
  };
  call(0, std::move(fill), Repeat::kYes, [this, done = std::move(done)](Reply reply) mutable {
    if (!reply) return done(std::unexpected(Error(reply.error())));
    const auto* metadata = reply->frame->body_as_MetadataReply();
    done(metadata != nullptr ? topic_of(*metadata) : unexpected_response("a metadata request"));
  });
}

Result<TopicMetadata> Cluster::topic_of(const protocol::MetadataReply& reply) {
  learn_nodes(reply);
  if (reply.topics() == nullptr || reply.topics()->size() != 1) {
    return invalid_response("does not contain the requested topic");
  }
  const auto* answer = reply.topics()->Get(0);
  if (answer->error() != nullptr) return std::unexpected(Error(error_of(*answer->error())));
  const auto* info = answer->topic();
  if (info == nullptr || info->partitions() == nullptr || info->partitions()->size() == 0 ||
      info->partitions()->size() > limits::kMaxPartitionsPerTopic) {
    return invalid_response("contains a topic with an invalid number of partitions");
  }
  TopicMetadata topic{.topic_id = info->topic_id(),
                      .partitions = {},
                      .max_message_bytes = answer->max_message_bytes(),
                      .dedup_window_ms = answer->dedup_window_ms(),
                      .partitioner = static_cast<batch::Partitioner>(answer->partitioner()),
                      .key_index = answer->key_index()};
  topic.partitions.resize(info->partitions()->size());
  for (const auto* partition : *info->partitions()) {
    if (partition->partition() >= topic.partitions.size()) continue;
    topic.partitions[partition->partition()] = {partition->main(), partition->main_epoch(),
                                                partition->version()};
  }
  return topic;
}

void Cluster::refresh(const std::string& path, OnTopic done) {
  if (shut_down_) return done(std::unexpected(*shut_down_));
  auto& refresh = refreshes_[path];
  refresh.waiting.push_back(std::move(done));
  if (refresh.under_way || refresh.waiting.size() > 1) return;  // it comes by itself
  const auto now_ms = loop_.now_ms();
  const auto quiet_ms = now_ms - refresh.last_ms;
  if (refresh.in_a_row == 0 || quiet_ms >= options_.link.backoff_max_ms) {
    refresh.in_a_row = 0;
    return refresh_now(path);
  }
  const auto pause_ms = backoff_ms(refresh.in_a_row, options_.link.backoff_min_ms,
                                   options_.link.backoff_max_ms, random_);
  if (refresh.timer == nullptr) refresh.timer = loop_.timer();
  refresh.timer->start(pause_ms > quiet_ms ? pause_ms - quiet_ms : 0, 0,
                       [this, path] { refresh_now(path); });
}

void Cluster::refresh_now(const std::string& path) {
  auto& refresh = refreshes_.at(path);
  refresh.under_way = true;
  ++refresh.in_a_row;
  topic(path, false, [this, path](Result<TopicMetadata> topic) {
    auto& answered = refreshes_.at(path);
    answered.under_way = false;
    answered.last_ms = loop_.now_ms();
    // A node that is cut off from the cluster learns neither the result of an election nor the
    // address of a new node.
    const NodeId needed = std::exchange(unknown_node_, 0);
    if (topic && control_ != nullptr &&
        ((needed != 0 && !nodes_.contains(needed)) ||
         std::ranges::count(topic->partitions, NodeId{0}, &PartitionMain::main) > 0))
      doubt(*control_);
    for (auto& done : std::exchange(answered.waiting, {})) done(topic);
  });
}

void Cluster::shut_down(const Error& reason) {
  shut_down_ = reason;
  seek_timer_.reset();
  ready(std::unexpected(reason));
  if (check_) check_->shut_down(reason);
  for (auto& [address, link] : links_) link->shut_down(reason);
  while (!calls_.empty()) {
    finish(calls_.begin()->first, std::unexpected(reason));
  }
  for (auto& [path, refresh] : refreshes_) {
    refresh.timer.reset();
    for (auto& done : std::exchange(refresh.waiting, {})) done(std::unexpected(reason));
  }
}

}  // namespace andyx::client
