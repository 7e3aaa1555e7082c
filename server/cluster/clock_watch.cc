// After a clock that was ahead has been corrected in a cluster of one or two nodes, stored times
// can be in the future. Such a message expires with the next one, and other state ages from the
// correction or the last restart. A new delayed message is delivered immediately only if it is due
// before one that was delivered early.
#include "server/cluster/clock_watch.h"

#include <algorithm>
#include <cstdlib>
#include <tuple>
#include <utility>

#include "protocol/net/environment.h"
#include "server/base/log.h"
#include "server/cluster/peer_watch.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxClockPeers = 4;
constexpr std::uint32_t kClockTickMs = 200, kClockRetryMs = 400, kClockRoundMs = 10'000;
constexpr std::uint32_t kClockPingTimeoutMs = 2'000;
// Clocks that are set together do not jump at the same instant.
constexpr std::uint64_t kClockWarnAfterMs = 2'000;
// A node that reaches no other one must not suspend its retention forever.
constexpr std::uint64_t kTrustOwnClockAfterMs = 120'000;

TimeUs boottime_us() { return static_cast<TimeUs>(net::boottime_ns() / 1'000); }
TimeUs own_clock_offset_us() { return net::environment().wall_time_us() - boottime_us(); }
std::atomic<TimeUs>& agreed_clock_offset_us() { return net::environment().agreed_clock_offset_us; }

}  // namespace

flatbuffers::Offset<protocol::Pong> make_pong(flatbuffers::FlatBufferBuilder& builder,
                                              const protocol::Ping& ping, bool to_node) {
  if (!to_node) return protocol::CreatePong(builder, net::wall_time_us());
  const auto padding = ping.padding() == nullptr ? 0 : make_padding(builder);
  return protocol::CreatePong(builder, net::environment().wall_time_us(), 0, {},
                              agreed_clock_offset_us() == 0 ? 0 : net::wall_time_us(), padding);
}

ClockWatch::ClockWatch(net::Loop& loop, NodeLinks& links, NodeId self, ClockStatus& status)
    : loop_(loop),
      links_(links),
      self_(self),
      status_(status),
      timer_(loop.timer()),
      own_us_(own_clock_offset_us()),
      trust_from_ms_(loop.now_ms() + kTrustOwnClockAfterMs) {
  timer_->start(kClockTickMs, kClockTickMs, [this] { tick(); });
}

void ClockWatch::set_image(std::shared_ptr<const Image> image) {
  const bool could_vote = can_vote();
  image_ = std::move(image);
  if (can_vote() == could_vote) return;
  agreed_clock_offset_us() = 0;
  status_.is_trusted = !can_vote();
  round_.reset();
  start_round();
}

// Prefers online nodes, and among them those that follow this one, which spreads the requests.
std::vector<NodeId> ClockWatch::choose_peers() const {
  std::vector<std::tuple<bool, bool, NodeId>> ranked;
  for (const NodeRecord& node : image_->nodes) {
    if (node.id != self_) ranked.emplace_back(!node.alive, node.id < self_, node.id);
  }
  std::ranges::sort(ranked);
  std::vector<NodeId> peers(std::min(ranked.size(), kMaxClockPeers));
  for (std::size_t i = 0; i < peers.size(); ++i) peers[i] = std::get<NodeId>(ranked[i]);
  return peers;
}

void ClockWatch::tick() {
  const TimeUs own_us = own_clock_offset_us();
  const TimeUs jump_us = own_us - std::exchange(own_us_, own_us);
  if (std::abs(jump_us) > net::kClockToleranceUs) {
    round_.reset();
    next_round_ms_ = 0;
    if (!can_vote()) {
      log::warn("the clock has jumped; retention and delayed messages follow the new time",
                {{"jump_seconds", jump_us / 1'000'000},
                 {"remedy", "If the new time is wrong, correct the clock."}});
    }
  }
  if (loop_.now_ms() >= trust_from_ms_ && !wrong_since_ms_) status_.is_trusted = true;
  if (image_ && !round_ && loop_.now_ms() >= next_round_ms_) start_round();
}

void ClockWatch::start_round() {
  const std::vector<NodeId> peers = choose_peers();
  if (peers.empty()) return report(0);
  round_ = std::make_shared<Round>(Round{.vote = {.voters = peers.size() + 1,
                                                  .own_us = own_clock_offset_us(),
                                                  .tolerance_us = net::kClockToleranceUs},
                                         .unanswered = peers.size()});
  const auto ping = [](flatbuffers::FlatBufferBuilder& builder) {
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::Ping),
                       protocol::CreatePing(builder).Union()};
  };
  for (const NodeId peer : peers) {
    links_.call(peer, ping, kClockPingTimeoutMs,
                [this, round = std::weak_ptr(round_),
                 sent_us = boottime_us()](const Result<NodeFrame>& response) {
                  if (!round.expired()) receive(sent_us, response);
                });
  }
}

void ClockWatch::receive(TimeUs sent_us, const Result<NodeFrame>& response) {
  const protocol::Pong* pong = response ? response->frame->body_as_Pong() : nullptr;
  // A response can exceed its timeout if this process was paused.
  if (const TimeUs took_us = boottime_us() - sent_us;
      pong != nullptr && took_us <= TimeUs{kClockPingTimeoutMs} * 1'000) {
    const TimeUs read_us = sent_us + took_us / 2;
    round_->vote.others_us.push_back(pong->time_us() - read_us);
    if (pong->cluster_time_us() != 0)
      round_->agreed_elsewhere_us = pong->cluster_time_us() - read_us;
  }
  if (--round_->unanswered == 0 || round_->vote.winner()) finish_round();
}

void ClockWatch::finish_round() {
  const auto round = std::exchange(round_, nullptr);
  const ClockVote& vote = round->vote;
  next_round_ms_ =
      loop_.now_ms() + (vote.has_majority(vote.own_us) ? kClockRoundMs : kClockRetryMs);
  std::optional<TimeUs> agreed_us;
  if (can_vote()) {
    const TimeUs previous_us = agreed_clock_offset_us();
    agreed_us = vote.winner();
    if (!agreed_us) agreed_us = previous_us != 0 ? previous_us : round->agreed_elsewhere_us;
  }
  if (agreed_us) {
    agreed_clock_offset_us() = *agreed_us;
    status_.is_trusted = true;
    report(vote.own_us - *agreed_us);
  } else if (!vote.others_us.empty()) {
    report(vote.own_us - vote.others_us.front());
  }
}

void ClockWatch::report(TimeUs error_us) {
  const std::uint64_t now_ms = loop_.now_ms();
  if (std::abs(error_us) <= net::kClockToleranceUs) {
    wrong_since_ms_.reset();
    status_.error_us = 0;
    return;
  }
  if (!wrong_since_ms_) wrong_since_ms_ = now_ms;
  if (now_ms < *wrong_since_ms_ + kClockWarnAfterMs) return;
  status_.error_us = error_us;
}

}  // namespace andyx::server
