#include "clients/cpp/src/node_link.h"

#include <algorithm>
#include <utility>

#include "protocol/frame/oldest_release.h"
#include "protocol/frame/protocol_version.h"

namespace andyx::client {
namespace {

constexpr std::uint32_t kLingerMs = 500;
// At a node that is silent and should not be, until it is doubted.
constexpr std::uint32_t kLooksPerDoubt = 4;
constexpr std::uint32_t kPingsPerDoubt = 2;  // so that one may be late

std::uint32_t until_doubted_ms(const LinkOptions& options) {
  return std::min(options.doubt_ms, options.ping_timeout_ms);
}

// A rejected JWT from a file counts as an outage, because the file may still be renewed.
Error reason_for_users(const LinkOptions& options, Error reason) {
  const auto& credentials = options.credentials;
  if (reason.code != ErrorCode::kUnauthorized || !credentials || !credentials->renew ||
      credentials->mechanism != link::kBearer)
    return reason;
  return {.code = ErrorCode::kConnectionLost,
          .message = "waiting for a new token in the token file: " + reason.message,
          .specific_remedy = std::string(reason.remedy())};
}

}  // namespace

NodeLink::NodeLink(net::Loop& loop, net::Address address, const LinkOptions& options)
    : RequestLink(loop, std::move(address),
                  {.patience_ms = std::min(options.connect_timeout_ms, options.ping_timeout_ms),
                   .backoff_min_ms = options.backoff_min_ms,
                   .backoff_max_ms = options.backoff_max_ms,
                   .seed = options.seed,
                   .tls = options.tls,
                   .credentials = options.credentials,
                   .open = options.open}),
      options_(options) {}

void NodeLink::add_user(LinkUser* user) {
  if (ended()) return;
  if (std::ranges::find(users_, user) == users_.end()) users_.push_back(user);
  connect_again();
}

void NodeLink::remove_user(LinkUser* user) { std::erase(users_, user); }

// Users may come and go while they are told.
template <typename Notify>
void NodeLink::for_each_user(Notify notify) {
  for (auto* user : std::vector(users_)) {
    if (std::ranges::find(users_, user) != users_.end()) notify(*user);
  }
}

// ---- Connecting ----

frame::Body NodeLink::write_hello(flatbuffers::FlatBufferBuilder& builder) {
  asked_ = ClusterClock::read();
  const auto name = builder.CreateString(options_.client_name);
  const auto version = builder.CreateString(ANDYX_VERSION);
  const auto cluster = builder.CreateString(options_.cluster_id);
  protocol::HelloBuilder hello(builder);
  hello.add_min_version(frame::kProtocolVersion);
  hello.add_max_version(frame::kProtocolVersion);
  hello.add_client_name(name);
  hello.add_client_version(version);
  hello.add_cluster_id(cluster);
  hello.add_front_door(options_.front_door);
  return body_of(protocol::Body::Hello, hello.Finish());
}

Status NodeLink::hello_answered(ReplyFrame frame) {
  if (const auto* refused = frame.frame->body_as_ErrorReply())
    return std::unexpected<Error>(error_of(*refused));
  const auto* answer = frame.frame->body_as_HelloReply();
  if (answer == nullptr) {
    return fail(
        ErrorCode::kUnsupportedVersion,
        address().text() + ": the server's response to the handshake has an unexpected type");
  }
  if (const std::string version = flatbuffers::GetString(answer->server_version());
      frame::is_before_oldest_release(version)) {
    const std::string required = "version " + std::string(frame::kOldestRelease) + " or later";
    return fail(ErrorCode::kUnsupportedVersion,
                address().text() + ": the server has version '" + version +
                    "', but this client requires " + required,
                "Upgrade the server to " + required + ".");
  }
  if (auto ours = check_cluster(*answer); !ours) return ours;
  if (options_.clock) options_.clock->learn(answer->cluster_time_us(), asked_);
  if (users_.empty()) {  // nobody waits any more
    rest();
  } else {
    hello_ = std::move(frame);
  }
  return {};
}

// The server looks at the pinned id too; but it may have been pinned after our hello was sent.
Status NodeLink::check_cluster(const protocol::HelloReply& answer) const {
  const auto* theirs = answer.cluster_id();
  if (options_.cluster_id.empty() || theirs == nullptr || theirs->size() == 0 ||
      theirs->str() == options_.cluster_id) {
    return {};
  }
  return fail(ErrorCode::kWrongCluster,
              address().text() + " belongs to cluster " + theirs->str() +
                  ", but this client expects cluster " + options_.cluster_id,
              "Check the server addresses. If the cluster was replaced on purpose, connect a new "
              "client, with the new cluster id or with none.");
}

void NodeLink::came_up() {
  // The cluster id may have been pinned during authentication.
  if (auto ours = check_cluster(*hello()); !ours) return lost(ours.error());
  if (const auto told_ms = hello()->idle_timeout_ms(); told_ms > 0) idle_timeout_ms_ = told_ms;
  arm_keep_alive();
  for_each_user([this](LinkUser& user) { user.link_up(*this); });
}

void NodeLink::went_down(const Error& reason) {
  streams_.clear();
  attachments_.clear();
  last_failure_ = reason;
  const Error reported = reason_for_users(options_, reason);
  for_each_user([&](LinkUser& user) { user.link_down(*this, reported); });
  if (!users_.empty()) connect_again();
}

void NodeLink::shut_down(const Error& reason) {
  users_.clear();
  streams_.clear();
  attachments_.clear();
  end(reason, kLingerMs);
}

// ---- Keep-alive ----

void NodeLink::ping_at_least_every(std::uint32_t ms) {
  if (ms == 0 || ms >= ping_every_ms_) return;
  ping_every_ms_ = ms;
  if (up()) arm_keep_alive();
}

void NodeLink::arm_keep_alive() {
  pinged_ms_ = loop().now_ms();
  unsent_bytes_ = 0;
  silent_ms_ = 0;
  const auto often_ms =
      std::min<std::uint64_t>(until_doubted_ms(options_) / kLooksPerDoubt, idle_timeout_ms_ / 4);
  look_every_ms_ = std::clamp<std::uint64_t>(often_ms, 1, ping_every_ms_);
  look_every(look_every_ms_);
}

// Is something expected of the node? Then it is asked often whether it lives.
bool NodeLink::is_waiting() const { return !idle() || !streams_.empty() || !attachments_.empty(); }

void NodeLink::look(bool received, bool) {
  const auto now_ms = loop().now_ms();
  const auto unsent_bytes = connection().queued_bytes();
  const bool moved = received || unsent_bytes < unsent_bytes_;
  unsent_bytes_ = unsent_bytes;
  // The first silent look sends the ping that the next ones wait for.
  silent_ms_ = !moved && is_waiting() ? silent_ms_ + look_every_ms_ : 0;
  if (silent_ms_ > options_.ping_timeout_ms) return lost_in_silence(options_.ping_timeout_ms);
  if (now_ms - connection().last_received_ms() >= idle_timeout_ms_)
    return lost_in_silence(idle_timeout_ms_);
  const auto every_ms = std::clamp<std::uint64_t>(
      silent_ms_ > 0 ? until_doubted_ms(options_) / kPingsPerDoubt : idle_timeout_ms_ / 4, 1,
      ping_every_ms_);
  if (now_ms - pinged_ms_ >= every_ms) ping();
  if (silent()) for_each_user([this](LinkUser& user) { user.link_silent(*this); });
}

void NodeLink::ping() {
  pinged_ms_ = loop().now_ms();
  if (!up()) return;
  asked_ = ClusterClock::read();
  ping_id_ = send_ping();
}

void NodeLink::ponged(std::uint64_t id, const protocol::Pong& pong) {
  if (id == ping_id_ && options_.clock) options_.clock->learn(pong.cluster_time_us(), asked_);
}

// ---- Requests ----

void NodeLink::call(const Fill& fill, OnReply reply) {
  const auto id = new_id();
  submit_if_up(id, writer().write(id, fill), std::move(reply));
}

void NodeLink::call_with_payload(SharedBytes payload, const FillBatch& fill, OnReply reply) {
  const auto id = new_id();
  std::vector<SharedBytes> pieces;
  pieces.push_back(std::move(payload));
  submit_if_up(id, writer().write_with_payload(id, std::move(pieces), fill), std::move(reply));
}

void NodeLink::submit_if_up(std::uint64_t id, frame::OutFrame frame, OnReply reply) {
  if (up()) return submit(id, std::move(frame), 0, std::move(reply));
  loop().at_end_of_turn([reply = std::move(reply), text = address().text()]() mutable {
    reply(fail(ErrorCode::kConnectionLost, text + ": not connected"));
  });
}

void NodeLink::tell(const Fill& fill) {
  if (up()) send(writer().write(new_id(), fill));
}

ReplyError NodeLink::error_of_open(const Error& reason, bool was_sent) const {
  ReplyError error(Error{ended() ? reason.code : ErrorCode::kConnectionLost, reason.message});
  error.specific_remedy = reason.specific_remedy;
  error.cause = reason.cause;
  error.stored = was_sent ? Storedness::kMaybeStored : Storedness::kNotStored;
  return error;
}

// ---- What is pushed ----

AttachmentSink* NodeLink::attachment_sink(std::uint32_t subscription, std::uint64_t epoch) const {
  const auto found = attachments_.find({subscription, epoch});
  return found == attachments_.end() ? nullptr : found->second;
}

void NodeLink::pushed(ReplyFrame frame) {
  const auto sink_of = [this](std::uint32_t stream) {
    const auto found = streams_.find(stream);
    return found == streams_.end() ? nullptr : found->second;
  };
  if (const auto* pong = frame.frame->body_as_Pong()) {
    if (pong->slowed_by() == nullptr) return;
    if (options_.on_slowed)
      options_.on_slowed({address().text(), pong->slowed_by()->str(), pong->slowed_ms()});
    for_each_user([this](LinkUser& user) { user.link_slowed(*this); });
  } else if (const auto* deliver = frame.frame->body_as_Deliver()) {
    if (auto* sink = sink_of(deliver->stream()))
      sink->deliver(deliver->stream(), frame.bytes, *deliver);
  } else if (const auto* closed = frame.frame->body_as_StreamClosed()) {
    auto* sink = sink_of(closed->stream());
    if (sink == nullptr) return;
    streams_.erase(closed->stream());
    sink->stream_closed(closed->stream(), closed->error() ? Error{error_of(*closed->error())}
                                                          : Error{ErrorCode::kUnknownStream,
                                                                  "the server closed the stream"});
  } else if (const auto* assigned = frame.frame->body_as_Assigned()) {
    if (auto* sink = attachment_sink(assigned->subscription_id(), assigned->attach_epoch()))
      sink->assigned(*assigned);
  } else if (const auto* detached = frame.frame->body_as_Detached()) {
    auto* sink = attachment_sink(detached->subscription_id(), detached->attach_epoch());
    if (sink == nullptr) return;
    remove_attachment(detached->subscription_id(), detached->attach_epoch());
    sink->detached(detached->error()
                       ? Error{error_of(*detached->error())}
                       : Error{ErrorCode::kStaleAttach, "the server detached the consumer"});
  }
}

}  // namespace andyx::client
