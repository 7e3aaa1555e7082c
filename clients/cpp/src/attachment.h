// The attachment of a consumer to the coordinator of its subscription, which assigns partitions to
// it. Attaches again, under the same session, when the coordinator is lost. The client's thread
// only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "andyx/consumer.h"
#include "clients/cpp/src/client_impl.h"
#include "clients/cpp/src/receive_buffer.h"
#include "clients/cpp/src/watched_links.h"

namespace andyx::client {

class Attachment final : public AttachmentSink {
 public:
  using Assignment = std::map<std::uint32_t, std::uint64_t>;  // partition -> its epoch

  // The consumer, which lives until stop().
  class Owner {
   public:
    virtual std::shared_ptr<void> keep_alive() = 0;
    virtual void learned(const TopicMetadata& topic) = 0;  // before attaching
    // assigned() follows.
    virtual void attached(TopicId topic_id, const SubscriptionKind& kind) = 0;
    // The node has responded, so it keeps the consumer's session at least until this time.
    virtual void lease_renewed(const NodeLink& link, std::uint64_t until_ms) = 0;
    virtual void assigned(Assignment partitions) = 0;
    virtual void detached() = 0;                 // it is attaching again, or stopped
    virtual void stop(const Error& reason) = 0;  // it cannot attach (any more)

   protected:
    ~Owner() = default;
  };

  // `links`: those of the consumer; all of them are shown that it lives.
  Attachment(ClientImpl& client, const ConsumerOptions& options, std::string topic,
             WatchedLinks& links, Owner& owner, bool is_worker);

  void begin();
  // The coordinator is gone, or is another node now.
  void lost(const Error& reason);
  // Gives the attachment up, and tries again after a pause; or stops the consumer.
  void start_over(const Error& reason, bool retriable);
  void stop();
  void detach(std::move_only_function<void()> done);  // and tells the coordinator
  // The application has its consumer: it comes back for as long as it takes, and takes over nobody.
  void completed() { completed_ = true; }

  NodeLink* coordinator() const { return coordinator_; }  // null: not attached
  std::uint32_t subscription_id() const { return subscription_id_; }
  std::uint64_t session() const { return session_; }
  std::uint32_t lease_ms() const { return session_timeout_ms_ / 2; }
  std::uint64_t attempt() const { return attempt_; }  // changes with each one
  bool is_overdue() const;                            // not complete within the time of a request

 private:
  void attach();
  void subscribe();
  void subscribed(NodeLink& coordinator, const protocol::SubscribeReply& reply,
                  std::uint64_t sent_ms);
  void leave(const Reply& reply);
  void ping();
  void failed(const Error& error, bool retriable);
  void forget();
  void assigned(const protocol::Assigned& body) override;
  void detached(const Error& error) override;

  ClientImpl& client_;
  const ConsumerOptions& options_;
  const std::string topic_;
  WatchedLinks& links_;
  Owner& owner_;
  const bool is_worker_;

  std::uint64_t session_ = 0;
  std::string name_;
  std::uint64_t attempt_ = 0;  // tells callbacks of an earlier one apart
  std::uint32_t failures_ = 0;
  std::uint32_t pending_subscribes_ = 0;
  std::move_only_function<void()> on_detached_;  // set while detach() waits for one of them
  std::uint64_t begun_at_ms_ = 0;
  bool completed_ = false;
  bool no_recreate_ = false;  // see SubscribeReply
  bool stopped_ = false;
  NodeLink* coordinator_ = nullptr;
  NodeId coordinator_node_ = 0;  // whom to ask first; 0: any
  TopicId topic_id_ = 0;
  std::uint32_t subscription_id_ = 0;
  std::uint64_t epoch_ = 0;
  std::uint32_t session_timeout_ms_ = 0;
  std::unique_ptr<net::Loop::Timer> retry_timer_, ping_timer_;
};

}  // namespace andyx::client
