// Checks what one subscription delivers from one partition. Consumers must respond to each message
// before they take the next one.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "andyx/admin.h"
#include "andyx/consumer.h"
#include "tests/sim/cluster/native/topic.h"

namespace andyx::simulation::native {

struct SubscriptionPlan {
  std::string name;
  client::SubscriptionSpec spec{};
  std::uint32_t max_unconfirmed_acks = client::ConsumerOptions{}.max_unconfirmed_acks;
  bool has_dead_letters = false;

  bool is_queue() const { return spec.type == client::SubscriptionType::kQueue; }
  bool is_shared() const { return is_queue() || spec.type == client::SubscriptionType::kShared; }
  bool is_resilient() const { return spec.mode == client::SubscriptionMode::kResilient; }
};

class Deliveries {
 public:
  // What one client::Consumer has seen of the partition.
  struct View {
    std::uint64_t consumer = 0;
    Time current_at = 0;  // whatever it receives from now on was delivered after this time
    Time drained_at = 0;  // the start of its last empty poll
    Offset end = 0;       // of what it, or any consumer before it attached, has received
    Offset previous = 0;  // its last offset since it reconnected or was assigned partitions
    std::vector<Offset> unconfirmed{};
  };

  Deliveries(Topic& topic, std::uint32_t partition, const SubscriptionPlan& plan);

  View attach() { return {.consumer = ++consumers_, .current_at = now(), .end = states_.size()}; }
  const SentMessage& delivered(View& view, const client::Message& message);
  void responded(View& view, Offset offset, client::AnswerKind kind);
  void confirmed(const View& view);
  void dead_lettered(const client::DeadLetter& letter);
  // Returns whether a consumer has acknowledged, skipped or rejected the message.
  bool is_settled(Offset offset) const {
    return offset < states_.size() && states_[offset].is_settled;
  }
  // Checks that no message was left out, once the server has nothing more to deliver.
  void finish();

 private:
  struct State {
    std::uint32_t deliveries = 0, returns = 0;
    bool is_settled = false, is_rejected = false, is_dead_letter = false;
    std::optional<Time> confirmed_at;
    std::uint64_t confirmed_to = 0;
  };

  State& state_of(Offset offset);
  void check_order(const SentMessage& message);
  void check_repeat(const View& view, Offset offset);

  const Topic& topic_;
  Ledger& ledger_;
  const SubscriptionPlan& plan_;
  std::string name_;
  Progress& progress_;
  std::vector<State> states_;  // by offset
  Offset floor_ = 0;           // everything below it is settled or deleted
  std::uint64_t consumers_ = 0;
};

}  // namespace andyx::simulation::native
