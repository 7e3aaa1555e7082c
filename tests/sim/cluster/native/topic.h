// A topic with producers, and with a reader and a ledger for each partition.
#pragma once

#include <deque>
#include <map>
#include <string>

#include "tests/sim/cluster/native/clients.h"
#include "tests/sim/cluster/native/ledger.h"

namespace andyx::simulation::native {

struct TopicPlan {
  std::string name;
  client::TopicSpec spec{};
  std::vector<client::Acks> producers = {client::Acks::kQuorum};
  bool has_message_ids = false, has_delays = false, has_large_messages = false;
  bool has_single_producers = false;
  bool has_busy_key = false;      // which has most of the messages
  std::uint32_t min_in_sync = 0;  // 0: the default
};

// It must never be destroyed.
class Topic {
 public:
  // Creates the topic and starts its clients.
  Topic(World& world, client::Admin& admin, TopicPlan plan);

  World& world() const { return world_; }
  const TopicPlan& plan() const { return plan_; }
  const std::string& path() const { return path_; }
  Ledger& ledger(std::uint32_t partition) { return partitions_[partition].ledger; }
  Progress& expect_progress(std::string_view activity, std::uint32_t partition) const;

  // Stops the clients, and checks the whole log and the reports of losses.
  void finish(client::Admin& admin);

 private:
  struct Partition {
    Ledger ledger;
    Progress& reads;
  };
  // The state of a producing application, which survives its crashes.
  struct Outbox {
    struct Entry {
      std::uint32_t partition;
      SentMessage* message;
      bool is_in_flight = false;
    };
    client::Acks acks;
    std::vector<Progress*> progress{};         // by partition
    std::map<std::uint64_t, Entry> entries{};  // by message id
  };

  bool may_lose(client::Acks acks) const;
  client::ProducerOptions producer_options(client::Acks acks, Rng& rng) const;
  void produce(client::Client& client, Outbox& outbox, Rng& rng);
  void compose(Outbox& outbox, std::uint64_t producer, Rng& rng);
  void send(client::Producer& producer, Outbox& outbox, std::uint64_t id);
  void follow(client::Admin admin, std::uint32_t partition, Rng& rng);
  // Reads once, advances `next`, and returns the committed offset.
  Result<Offset> read(client::Admin& admin, std::uint32_t partition, Offset& next,
                      std::uint32_t max_bytes);
  void check_loss_counts(client::Admin& admin, std::uint32_t partition, std::uint64_t lost) const;

  World& world_;
  TopicPlan plan_;
  std::string path_;
  std::deque<Partition> partitions_;
  std::deque<Outbox> outboxes_;
  ClientGroup clients_;
  std::uint64_t last_id_ = 0;  // of producers and messages
  bool is_loss_logged_ = false;
};

}  // namespace andyx::simulation::native
