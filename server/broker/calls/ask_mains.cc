#include "server/broker/calls/ask_mains.h"

#include <fmt/format.h>

#include <cassert>
#include <memory>
#include <set>

namespace andyx::server {
namespace {

// The calls in flight, or the timer of the next round, keep it alive.
struct MainsRounds : std::enable_shared_from_this<MainsRounds> {
  CoreLoop* here = nullptr;
  MainsTarget target;
  AskShare ask;
  StatusDone done;
  std::uint64_t until_ms = 0;
  std::set<std::uint32_t> succeeded;  // partitions
  std::size_t unfinished = 0;         // the shares of this round, and start_round() itself
  Status outcome;                     // of this round

  void start_round() {
    assert(unfinished == 0);
    const auto topic = here->image().find_topic(target.topic);
    if (!topic) return done(fail(ErrorCode::kUnknownTopic, "the topic was deleted"));
    outcome = {};
    if (target.to != kAllPartitions && topic->partitions().size() < target.to) {
      outcome = fail(ErrorCode::kNotMain,
                     "this node has not yet received the metadata of all partitions");
    }
    unfinished = 1;
    for (MainShare& share : shares_of_mains(*topic, target.from, target.to)) {
      std::erase_if(share.partitions,
                    [this](std::uint32_t index) { return succeeded.contains(index); });
      if (share.partitions.empty()) continue;
      ++unfinished;
      if (share.node == 0) {
        finish_one(check_main(topic->partitions()[share.partitions.front()], 0, "this"));
        continue;
      }
      ask(share, here->image().position,
          [self = shared_from_this(), asked = share.partitions](const Status& status) {
            if (status && self->target.once) self->succeeded.insert(asked.begin(), asked.end());
            self->finish_one(status);
          });
    }
    finish_one({});
  }

  void finish_one(const Status& status) {
    assert(unfinished > 0);
    if (!status && (outcome || has_unknown_outcome(status.error()))) outcome = status;
    if (--unfinished > 0) return;
    if (outcome || has_unknown_outcome(outcome.error()) || !ask_again(outcome.error().code))
      return done(std::move(outcome));
    if (here->net_loop().now_ms() < until_ms) {
      return here->run_later(limits::kMainsRetryMs,
                             [self = shared_from_this()] { self->start_round(); });
    }
    done(
        fail(ErrorCode::kTimedOut,
             fmt::format("not all mains responded within {} ms; last error: {}", target.within_ms,
                         outcome.error().message),
             "Check that the nodes that hold the topic's partitions are running, then try again."));
  }
};

}  // namespace

void repeat_on_mains(CoreLoop& here, const MainsTarget& target, AskShare ask, StatusDone done) {
  const auto rounds = std::make_shared<MainsRounds>();
  rounds->here = &here;
  rounds->target = target;
  rounds->ask = std::move(ask);
  rounds->done = std::move(done);
  rounds->until_ms = here.net_loop().now_ms() + target.within_ms;
  rounds->start_round();
}

}  // namespace andyx::server
