// What stands behind a Producer: callers fill batches in its accumulator, and on the client's
// thread a sender for each partition sends them. This one knows the topic: it adds senders as the
// topic grows, and tells them where their mains are.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "andyx/producer.h"
#include "clients/cpp/src/batch_accumulator.h"
#include "clients/cpp/src/client_impl.h"
#include "clients/cpp/src/partition_sender.h"
#include "clients/cpp/src/producer_place.h"
#include "clients/cpp/src/watched_links.h"

namespace andyx::client {

class ProducerImpl final : public Part,
                           public std::enable_shared_from_this<ProducerImpl>,
                           public LinkUser,
                           public BatchAccumulator::Owner,
                           public PartitionSender::Owner {
 public:
  using WhenFull = BatchAccumulator::WhenFull;

  // The same without waiting: `done` on the client's thread as a rule.
  using OnMade = std::function<void(Result<std::shared_ptr<ProducerImpl>>)>;
  static void open(const std::shared_ptr<ClientImpl>& client, ProducerOptions options, OnMade done);
  static Result<std::shared_ptr<ProducerImpl>> open(const std::shared_ptr<ClientImpl>& client,
                                                    ProducerOptions options);

  Status send(const OutMessage& message, SendCallback&& callback, WhenFull when_full) {
    if (client_->inherited()) [[unlikely]]
      return ForkGuard::error();
    if (message.message_id) warn_if_ids_are_ignored();
    if (message.deliver_at_us != 0) [[unlikely]]
      warn_if_unit_is_wrong(message.deliver_at_us);
    if (message.delay_ms != 0) [[unlikely]]
      return send_with_delay(message, std::move(callback), when_full);
    if (message.ttl_ms != 0) [[unlikely]]
      return send_with_ttl(message, std::move(callback), when_full);
    return accumulator_.add(message, std::move(callback), when_full);
  }
  void seal_for_waiter() {
    if (!client_->inherited()) accumulator_.seal_for_waiter();
  }
  Status flush();
  Status close();
  void abandon();  // waits until nothing is called any more
  std::uint32_t partitions() const { return client_->inherited() ? 0 : accumulator_.partitions(); }
  ProducerStats stats() const {
    return client_->inherited() ? ProducerStats{} : accumulator_.stats();
  }

 private:
  static Result<std::shared_ptr<ProducerImpl>> make(const std::shared_ptr<ClientImpl>& client,
                                                    ProducerOptions options);
  ProducerImpl(std::shared_ptr<ClientImpl> client, ProducerOptions options, std::string topic);
  void warn_if_ids_are_ignored();
  void warn_if_unit_is_wrong(TimeUs deliver_at_us);
  Status send_with_delay(const OutMessage& message, SendCallback&& callback, WhenFull when_full);
  Status send_with_ttl(const OutMessage& message, SendCallback&& callback, WhenFull when_full);

  // Everything from here on: the client's thread, but for what BatchAccumulator calls.
  using OnOpened = std::move_only_function<void(Result<bool>)>;
  using OnIdentity = ProducerPlace::OnTaken;
  void begin(OnOpened done);
  void open_anonymous(OnIdentity done);
  void opened(const TopicMetadata& topic, const batch::ProducerStamp& identity);
  void grow(std::size_t partitions);
  void take_ready();
  void give_up(const Error& reason, bool for_good);
  void tick();

  // The mains.
  void refresh_later();
  void refreshed(const TopicMetadata& topic);
  void retake_place();

  void end(const Error& reason) override;
  void link_up(NodeLink& link) override;
  void link_down(NodeLink& link, const Error& reason) override;
  void link_silent(NodeLink& link) override { refresh(&link); }
  void link_slowed(NodeLink& link) override;

  void batches_ready() override;
  void linger_begins() override;
  void look_soon() override;
  bool may_wait() const override { return !client_->on_thread(); }

  std::shared_ptr<void> keep_alive() override { return shared_from_this(); }
  void renew_identity(PartitionSender& sender, bool sequence_known) override;
  void refresh(const NodeLink* doubted) override;
  void fail_for_good(const Error& reason) override;
  void watch(NodeLink& link) override { links_.add(link); }
  void wake_at(std::uint64_t ms) override;
  bool may_send() const override { return !place_ || place_->held(); }

  const std::shared_ptr<ClientImpl> client_;
  const ProducerOptions options_;
  const std::string topic_;  // the full path
  BatchAccumulator accumulator_;
  std::vector<std::unique_ptr<PartitionSender>> senders_;  // by partition
  std::optional<ProducerPlace> place_;                     // of a producer with a name
  WatchedLinks links_;
  std::atomic<bool> ids_ignored_{false};  // the topic has no deduplication window
  std::atomic<bool> warned_of_ids_{false};
  std::atomic<bool> warned_of_unit_{false};
  std::atomic<bool> close_called_{false};

  batch::ProducerStamp identity_;  // of partitions that begin; sequence 0
  TopicId topic_id_ = 0;
  std::uint64_t refreshed_at_ms_ = 0;
  bool refreshing_ = false;
  bool retaking_place_ = false;
  bool ended_ = false;
  std::unique_ptr<net::Loop::Timer> linger_timer_, look_timer_, timer_, refresh_timer_,
      place_timer_;
  std::uint64_t timer_at_ms_ = ~0ull;
};

}  // namespace andyx::client
