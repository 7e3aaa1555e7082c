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
#include "server/cluster/prober.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxClockPeers = 4;
constexpr std::uint32_t kClockTickMs = 200, kClockRetryMs = 400, kClockRoundMs = 10'000;
constexpr std::uint32_t kClockPingTimeoutMs = 2'000;
// Clocks that are set together do not jump at the same instant.
constexpr std::uint64_t kClockWarnAfterMs = 2'000;
// These apply until the clock is confirmed.
constexpr std::uint32_t kHurriedTickMs = 50, kHurriedBackoffMs = 200;
constexpr std::uint64_t kAwaitAllPeersMs = 200, kClockOverdueMs = 5'000;

TimeUs boottime_us() { return static_cast<TimeUs>(net::boottime_ns() / 1'000); }
TimeUs own_clock_offset_us() { return net::environment().wall_time_us() - boottime_us(); }
std::atomic<TimeUs>& agreed_clock_offset_us() { return net::environment().agreed_clock_offset_us; }

}  // namespace

TimeUs cluster_time_us(const ClockStatus& status) {
  return status.is_trusted ? net::wall_time_us() : 0;
}

flatbuffers::Offset<protocol::Pong> make_pong(flatbuffers::FlatBufferBuilder& builder,
                                              const protocol::Ping& ping, bool to_node,
                                              const ClockStatus& status) {
  if (!to_node)
    return protocol::CreatePong(builder, net::wall_time_us(), 0, {}, cluster_time_us(status));
  const auto padding = ping.padding() == nullptr ? 0 : make_padding(builder);
  return protocol::CreatePong(builder, net::environment().wall_time_us(), 0, {},
                              agreed_clock_offset_us() == 0 ? 0 : net::wall_time_us(), padding);
}

ClockWatch::ClockWatch(net::Loop& loop, NodeLinks& links, NodeLinksOptions options,
                       ClockStatus& status)
    : loop_(loop),
      links_(links),
      options_(std::move(options)),
      status_(status),
      timer_(loop.timer()),
      own_us_(own_clock_offset_us()) {
  timer_->start(kClockTickMs, 0, [this] { tick(); });
}

void ClockWatch::set_image(std::shared_ptr<const Image> image) {
  const bool could_vote = can_vote();
  image_ = std::move(image);
  if (!can_vote()) {
    agreed_us_.reset();
    agreed_clock_offset_us() = 0;
  }
  // Until this process has registered, the image may lack nodes that the cluster has.
  if (!agreed_us_ && !relies_on_own_clock_) {
    const auto self = image_->find_node(options_.self);
    relies_on_own_clock_ = self && self->incarnation == options_.incarnation &&
                           (!can_vote() || are_others_given_up(*image_, options_.self));
  }
  publish();
  if (probe_links_) probe_links_->image_moved(*image_);
  if (can_vote() == could_vote) return;
  round_.reset();
  start_round();
  timer_->start(kHurriedTickMs, 0, [this] { tick(); });
}

void ClockWatch::publish() {
  const bool is_trusted = !seeks_confirmation() || relies_on_own_clock_;
  status_.is_trusted = is_trusted;
  if (is_trusted) {
    status_.is_disputed = false;
    untrusted_since_ms_.reset();
  } else if (!untrusted_since_ms_) {
    untrusted_since_ms_ = loop_.now_ms();
  }
  status_.is_overdue =
      untrusted_since_ms_ && loop_.now_ms() >= *untrusted_since_ms_ + kClockOverdueMs;
}

// Prefers online nodes, and among them those that follow this one, which spreads the requests.
std::vector<NodeId> ClockWatch::choose_peers() const {
  std::vector<std::tuple<bool, bool, NodeId>> ranked;
  for (const NodeRecord& node : image_->nodes) {
    if (node.id != options_.self)
      ranked.emplace_back(!node.alive, node.id < options_.self, node.id);
  }
  std::ranges::sort(ranked);
  std::vector<NodeId> peers(std::min(ranked.size(), kMaxClockPeers));
  for (std::size_t i = 0; i < peers.size(); ++i)
    peers[i] = std::get<NodeId>(ranked[(skipped_peers_ + i) % ranked.size()]);
  return peers;
}

void ClockWatch::tick() {
  note_jump();
  if (round_ && seeks_confirmation()) hurry_round();
  if (probe_links_ && !seeks_confirmation()) {
    round_.reset();
    probe_links_.reset();
  }
  if (image_ && !round_ && loop_.now_ms() >= next_round_ms_) start_round();
  publish();
  timer_->start(status_.is_trusted ? kClockTickMs : kHurriedTickMs, 0, [this] { tick(); });
}

void ClockWatch::note_jump() {
  const TimeUs own_us = own_clock_offset_us();
  const TimeUs jump_us = own_us - std::exchange(own_us_, own_us);
  if (std::abs(jump_us) <= net::kClockToleranceUs) return;
  round_.reset();
  next_round_ms_ = 0;
  status_.is_disputed = false;  // The dispute concerned the previous time.
  if (can_vote()) return;
  log::warn("the clock has jumped; retention and delayed messages follow the new time",
            {{"jump_seconds", jump_us / 1'000'000},
             {"remedy", "If the new time is wrong, correct the clock."}});
}

void ClockWatch::start_round() {
  const std::vector<NodeId> peers = choose_peers();
  if (peers.empty()) return report(0);
  if (seeks_confirmation() && !probe_links_) {
    NodeLinksOptions hurried = for_probes(options_);
    hurried.backoff_max_ms = kHurriedBackoffMs;
    probe_links_ = NodeLinks::create(loop_, std::move(hurried));
    probe_links_->image_moved(*image_);
  }
  round_ = std::make_shared<Round>(Round{.vote = {.voters = peers.size() + 1,
                                                  .own_us = own_clock_offset_us(),
                                                  .tolerance_us = net::kClockToleranceUs,
                                                  .agreed_us = agreed_us_},
                                         .began_ms = loop_.now_ms()});
  for (const NodeId peer : peers) ask(peer);
}

void ClockWatch::ask(NodeId peer) {
  const auto ping = [](flatbuffers::FlatBufferBuilder& builder) {
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::Ping),
                       protocol::CreatePing(builder).Union()};
  };
  ++round_->unanswered;
  NodeLinks& links = probe_links_ ? *probe_links_ : links_;
  links.call(peer, ping, kClockPingTimeoutMs,
             [this, peer, round = std::weak_ptr(round_),
              sent_us = boottime_us()](const Result<NodeFrame>& response) {
               if (!round.expired()) receive(peer, sent_us, response);
             });
}

void ClockWatch::receive(NodeId peer, TimeUs sent_us, const Result<NodeFrame>& response) {
  const protocol::Pong* pong = response ? response->frame->body_as_Pong() : nullptr;
  ClockVote& vote = round_->vote;
  // A response can exceed its timeout if this process was paused.
  if (const TimeUs took_us = boottime_us() - sent_us;
      pong != nullptr && took_us <= TimeUs{kClockPingTimeoutMs} * 1'000) {
    const TimeUs read_us = sent_us + took_us / 2;
    vote.others_us.push_back(pong->time_us() - read_us);
    if (pong->cluster_time_us() != 0 && !vote.agreed_us)
      vote.agreed_us = pong->cluster_time_us() - read_us;
  } else {
    round_->failed.push_back(peer);
  }
  if (--round_->unanswered == 0 || vote.winner()) finish_round();
}

// A machine without power costs a whole timeout, which must not delay the confirmation.
void ClockWatch::hurry_round() {
  const std::uint64_t age_ms = loop_.now_ms() - round_->began_ms;
  if (age_ms >= kAwaitAllPeersMs && !round_->vote.others_us.empty()) {
    if (round_->vote.outcome()) return finish_round();
    dispute();
  }
  if (age_ms >= kClockPingTimeoutMs) return;
  for (const NodeId peer : std::exchange(round_->failed, {})) ask(peer);
}

void ClockWatch::finish_round() {
  const auto round = std::exchange(round_, nullptr);
  const ClockVote& vote = round->vote;
  next_round_ms_ =
      loop_.now_ms() + (vote.has_majority(vote.own_us) ? kClockRoundMs : kClockRetryMs);
  if (const auto agreed_us = can_vote() ? vote.outcome() : std::nullopt) {
    agreed_us_ = agreed_us;
    agreed_clock_offset_us() = *agreed_us;
    relies_on_own_clock_ = false;
    skipped_peers_ = 0;
    publish();
    return report(vote.own_us - *agreed_us);
  }
  if (!vote.others_us.empty()) report(vote.own_us - vote.others_us.front());
  if (!can_vote()) return;
  if (!vote.others_us.empty()) dispute();
  // The next round overlaps this one, so that any two neighbors are asked together.
  skipped_peers_ += kMaxClockPeers - 1;
  next_round_ms_ = 0;
}

// The dispute outlasts the other node, which may be the one with the right clock.
void ClockWatch::dispute() {
  relies_on_own_clock_ = false;
  status_.is_disputed = true;
  publish();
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
