#include "server/broker/over_mains.h"

#include <algorithm>
#include <set>
#include <utility>

#include "frame_generated.h"
#include "server/broker/first_error.h"

namespace andyx::server {
namespace {

// The metadata first, then the call itself: both within this time.
constexpr std::uint32_t kPassOnMs = 10'000;
// Longer than the other node waits for metadata, and than a link takes to find it silent.
constexpr std::uint32_t kCallMs = 5'000;

frame::Body await_body(flatbuffers::FlatBufferBuilder& builder, Position version) {
  return node_body(protocol::Body::NodeAwait, protocol::CreateNodeAwait(builder, version));
}

// One question until it is answered. Held by what is under way.
class Asking : public std::enable_shared_from_this<Asking> {
 public:
  Asking(CoreLoop& here, MainsQuestion question, StatusDone done)
      : here_(here),
        question_(std::move(question)),
        done_(std::move(done)),
        until_ms_(here.net_loop().now_ms() + question_.within_ms) {}

  void ask() {
    const auto topic = here_.image().find_topic(question_.topic);
    if (!topic) return done_(fail(ErrorCode::kUnknownTopic, "the topic was deleted"));
    const Position version = here_.image().position;
    auto outcome = std::make_shared<FirstError>();
    auto all = std::make_shared<OnLastRelease>(
        here_, [self = shared_from_this(), outcome] { self->answered(outcome->get()); });
    if (question_.to != kAllPartitions && topic->partitions().size() < question_.to)
      outcome->note(fail(ErrorCode::kNotMain,
                         "this node has not yet received the metadata of all partitions"));
    for (MainShare& share : shares_of_mains(*topic, question_.from, question_.to)) {
      std::erase_if(share.partitions, [this](std::uint32_t index) { return yes_.contains(index); });
      if (share.partitions.empty()) continue;
      if (share.node == 0) {
        outcome->note(check_main(topic->partitions()[share.partitions.front()], 0, "this"));
      } else if (share.node == here_.node().config.node_id) {
        question_.local(here_, share, version,
                        [self = shared_from_this(), share, outcome, all](const Status& status) {
                          self->heard(share, status, *outcome);
                        });
      } else {
        ask_node(share, version, outcome, all);
      }
    }
  }

 private:
  void ask_node(const MainShare& share, Position version,
                const std::shared_ptr<FirstError>& outcome,
                const std::shared_ptr<OnLastRelease>& all) {
    const auto fill = [&](flatbuffers::FlatBufferBuilder& builder) {
      return question_.remote(builder, share, version);
    };
    const std::uint64_t expires_ms = here_.net_loop().now_ms() + kCallMs;
    call_node(
        here_, share.node, fill, kCallMs,
        [self = shared_from_this(), share, outcome, all,
         expires_ms](const Result<NodeFrame>& answer) {
          if (answer) return self->heard(share, {}, *outcome);
          const ErrorCode code = answer.error().code;
          const std::string who = "node " + std::to_string(share.node) + ": ";
          const auto failure =
              fail(code, who + answer.error().message, answer.error().specific_remedy);
          // An earlier kTimedOut is the node's response, so that attempt has ended.
          const bool has_expired = self->here_.net_loop().now_ms() >= expires_ms;
          if (code == ErrorCode::kConnectionLost || (code == ErrorCode::kTimedOut && has_expired))
            self->unknown_outcome_ = failure.error();
          self->heard(share, failure, *outcome);
        });
  }

  void heard(const MainShare& share, const Status& status, FirstError& outcome) {
    outcome.note(status);
    if (status && question_.once) yes_.insert(share.partitions.begin(), share.partitions.end());
  }

  void answered(const std::optional<Error>& error) {
    if (!error) return done_({});
    if (unknown_outcome_ && !question_.is_idempotent) {
      return done_(fail(
          unknown_outcome_->code,
          "the change may or may not take effect: " + unknown_outcome_->message,
          "Check that the node is running, and whether the change has taken effect, before you repeat it."));
    }
    if (!ask_again(error->code)) return done_(std::unexpected(*error));
    const std::uint64_t now_ms = here_.net_loop().now_ms();
    if (now_ms >= until_ms_) {
      return done_(fail(ErrorCode::kTimedOut,
                        "not all mains responded within " + std::to_string(question_.within_ms) +
                            " ms; last error: " + error->message,
                        "Check that the nodes that hold the topic's partitions are running, then "
                        "try again."));
    }
    here_.deadlines().add(now_ms + limits::kMainsRetryMs, alive_,
                          [self = shared_from_this()] { self->ask(); });
  }

  CoreLoop& here_;
  MainsQuestion question_;
  StatusDone done_;
  std::uint64_t until_ms_;
  std::set<std::uint32_t> yes_;           // partitions
  std::optional<Error> unknown_outcome_;  // why a request may still be carried out
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace

void call_node(CoreLoop& here, NodeId to, const NodeLinks::Fill& fill, std::uint32_t timeout_ms,
               NodeLinks::Done done) {
  if (NodeLinks* links = here.links()) return links->call(to, fill, timeout_ms, std::move(done));
  done(fail(ErrorCode::kUnreachable, "cannot reach node " + std::to_string(to) +
                                         ": this node has no connections to other nodes"));
}

frame::OutFrame renumbered(const NodeFrame& answer, std::uint64_t correlation_id) {
  frame::OutFrame out;
  out.head = SharedBytes::copy_of(answer.bytes.span());
  auto* root = flatbuffers::GetMutableSizePrefixedRoot<flatbuffers::Table>(out.head.mutable_data());
  // Its link has numbered it from 1 on, so the field is there.
  root->SetField<std::uint64_t>(protocol::Frame::VT_CORRELATION_ID, correlation_id, 0);
  return out;
}

void after_image(CoreLoop& here, Position version, StatusDone done) {
  const std::size_t loops = here.node().loops.size();
  auto reached = std::make_shared<std::atomic<std::size_t>>(0);
  auto all = std::make_shared<OnLastRelease>(
      here, [reached, loops, version, done = std::move(done)]() mutable {
        if (reached->load() == loops) return done({});
        done(fail(ErrorCode::kTimedOut,
                  "this node has not yet received version " + std::to_string(version) +
                      " of the metadata",
                  "Try again. If the error persists, check this node's connection to the "
                  "controller."));
      });
  for (auto& loop : here.node().loops) {
    auto wait = [owner = loop.get(), version, reached, all] {
      owner->when_image(version, owner->net_loop().now_ms() + limits::kNodeAwaitMs,
                        [reached, all](bool yes) { *reached += yes ? 1 : 0; });
    };
    if (loop.get() == &here)
      wait();
    else
      loop->net_loop().post(std::move(wait));
  }
}

void ask_mains(CoreLoop& here, MainsQuestion question, StatusDone done) {
  std::make_shared<Asking>(here, std::move(question), std::move(done))->ask();
}

void await_mains(CoreLoop& here, TopicId topic, std::uint32_t within_ms, StatusDone done) {
  MainsQuestion question;
  question.topic = topic;
  question.within_ms = within_ms;
  question.local = [](CoreLoop& home, const MainShare&, Position version, StatusDone known) {
    after_image(home, version, std::move(known));
  };
  question.remote = [](flatbuffers::FlatBufferBuilder& builder, const MainShare&,
                       Position version) { return await_body(builder, version); };
  ask_mains(here, std::move(question), std::move(done));
}

void gather(CoreLoop& here, const std::shared_ptr<const Topic>& topic, MainsGathering gathering,
            net::Task done) {
  std::shared_ptr<void> keep = std::make_shared<OnLastRelease>(here, std::move(done));
  const Position version = here.image().position;
  for_each_partition(
      here, topic,
      [keep, visit = std::move(gathering.visit)](Partition& partition, std::uint32_t index) {
        visit(partition, index, keep);
      },
      [keep] {}, gathering.not_open);
  for (const MainShare& share : shares_of_mains(*topic)) {
    if (share.node == here.node().config.node_id) continue;
    if (share.node == 0) {
      gathering.answered(share, fail(ErrorCode::kNotMain, "the partition currently has no main"));
      continue;
    }
    const auto fill = [&](flatbuffers::FlatBufferBuilder& builder) {
      return gathering.remote(builder, share, version);
    };
    call_node(here, share.node, fill, limits::kNodeGatherMs,
              [keep, share, answered = gathering.answered](Result<NodeFrame> answer) {
                answered(share, std::move(answer));
              });
  }
}

void pass_on(CoreLoop& here, NodeId to, NodeLinks::Fill fill, NodeLinks::Done done) {
  const auto await = [version = here.image().position](flatbuffers::FlatBufferBuilder& builder) {
    return await_body(builder, version);
  };
  call_node(
      here, to, await, limits::kNodeGatherMs,
      [&here, to, fill = std::move(fill), done = std::move(done)](Result<NodeFrame> known) mutable {
        if (!known) return done(std::move(known));
        call_node(here, to, fill, kPassOnMs, std::move(done));
      });
}

Error said_by(NodeId node, const Error& error) {
  Error said = error;
  said.message = "node " + std::to_string(node) + ": " + error.message;
  return said;
}

Error not_understood(NodeId node) {
  return {ErrorCode::kInternal,
          "node " + std::to_string(node) + " sent a response of an unexpected type"};
}

}  // namespace andyx::server
