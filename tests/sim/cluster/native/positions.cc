#include "tests/sim/cluster/native/positions.h"

#include <set>

namespace andyx::simulation::native {
namespace {

constexpr const char* kSeekerName = "seeker";
constexpr Time kMaxStepPause = 3 * kSecond;

void await_next_commit(const Ledger& ledger, const ClientGroup& clients) {
  const Time since = now();
  while (ledger.verified_until() <= since && !clients.is_stopping()) sleep(100 * kMs);
}

// The client does not repeat a reset or a purge, so even a node's planned stop can interrupt it.
void check_unrepeated_call(const Topic& topic, std::string_view call, const Error& error) {
  const bool is_interrupted = error.code == ErrorCode::kConnectionLost;
  check_error(topic.world(), call, error, is_interrupted ? Profile::kPlanned : Profile::kFaulty);
}

class Seeker {
 public:
  Seeker(Topic& topic, const ClientGroup& clients) : topic_(topic), clients_(clients) {}

  void operator()(client::Client& client, Rng& rng) {
    while (!clients_.is_stopping()) {
      await_next_commit(topic_.ledger(0), clients_);
      const bool resets = rng.one_in(2);
      const Status consumed = consume_one(client, !resets, rng);
      if (!consumed) check_error(topic_.world(), "consume", consumed.error());
      if (resets) reset(client.admin(), rng);
    }
  }

 private:
  Status consume_one(client::Client& client, bool acknowledges, Rng& rng) {
    auto consumer = client.subscribe({.topic = topic_.path(), .subscription = kSeekerName});
    if (!consumer) return std::unexpected(consumer.error());
    auto batch = consumer->poll(2'000);
    if (!batch) return std::unexpected(batch.error());
    client::Message message;
    if (!batch->next(message)) return consumer->close();
    topic_.ledger(0).received(message);
    if (!possible_.contains(message.offset) && !late_resets_.contains(message.offset)) {
      violation(rule_, "{}: the subscription is at offset {} instead of {}", topic_.path(),
                message.offset, *possible_.begin());
    }
    count("native.positions-checked");
    if (!acknowledges) return consumer->close();
    sleep(rng.below(kMaxStepPause));
    consumer->acknowledge(message);
    Status closed = consumer->close();
    moved(message.offset + 1, closed.has_value(), "confirmed-ack-undone");
    return closed;
  }

  void reset(client::Admin admin, Rng& rng) {
    sleep(rng.below(kMaxStepPause));
    const Offset target = rng.below(topic_.ledger(0).end() + 1);
    const Status status =
        admin.reset_subscription(topic_.path(), kSeekerName, client::Start::offset(target));
    if (!status) {
      check_unrepeated_call(topic_, "reset", status.error());
      late_resets_.insert(target);
    }
    moved(target, status.has_value(), "reset-undone");
  }

  void moved(Offset position, bool is_confirmed, std::string_view rule) {
    note("moved to {}; confirmed: {}", position, is_confirmed);
    if (is_confirmed) {
      possible_.clear();
      rule_ = rule;
    }
    possible_.insert(position);
  }

  Topic& topic_;
  const ClientGroup& clients_;
  std::set<Offset> possible_ = {0};
  // A reset that has failed can still take effect at any time.
  std::set<Offset> late_resets_;
  std::string_view rule_ = "not-delivered";  // that a wrong position violates
};

}  // namespace

void start_purging(Topic& topic, ClientGroup& clients) {
  const auto purge = [&topic, &clients](client::Client& client, Rng& rng) {
    Ledger& ledger = topic.ledger(0);
    for (Offset below = 0; !clients.is_stopping(); await_next_commit(ledger, clients)) {
      sleep(rng.below(kMaxStepPause));
      below = rng.between(below, ledger.end());
      ledger.may_be_deleted = [below](Offset offset) { return offset < below; };
      const Status status = client.admin().purge_topic(topic.path(), client::Start::offset(below));
      if (!status) {
        check_unrepeated_call(topic, "purge", status.error());
        continue;
      }
      note("purged below {}", below);
      count("native.purges");
      ledger.purged(below);
    }
  };
  clients.start(topic.plan().name + "-purger", ClientGroup::Crashes::kNever, purge);
}

void start_seeking(Topic& topic, client::Admin& admin, ClientGroup& clients) {
  must("create subscription",
       admin.create_subscription(topic.path(), kSeekerName, {.start = client::Start::earliest()}));
  clients.start(topic.plan().name + "-seeker", ClientGroup::Crashes::kNever,
                Seeker(topic, clients));
}

}  // namespace andyx::simulation::native
