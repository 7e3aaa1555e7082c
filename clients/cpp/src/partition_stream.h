// The stream of one partition that a consumer has: what the server pushes goes into the receive
// buffer; credit and answers go back. The client's thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "clients/cpp/src/client_impl.h"
#include "clients/cpp/src/receive_buffer.h"

namespace andyx::client {

class PartitionStream final : public StreamSink,
                              public std::enable_shared_from_this<PartitionStream> {
 public:
  // The consumer, which lives until the stream has ended.
  class Owner {
   public:
    virtual std::shared_ptr<void> keep_alive() = 0;
    virtual void stream_opened(std::uint32_t partition) = 0;
    // The server does not accept the epoch of the partition (any more).
    virtual void stream_refused(std::uint32_t partition, const Error& error) = 0;
    virtual void stream_lost(std::uint32_t partition, const Error& error) = 0;    // it may go on
    virtual void stream_failed(std::uint32_t partition, const Error& error) = 0;  // for good
    virtual void stream_retired(std::uint32_t partition) = 0;                     // it has ended

   protected:
    ~Owner() = default;
  };
  enum class Answers { kKeep, kDrop };  // those that are not confirmed; kKeep: for the next stream

  // `node`: that `link` leads to.
  PartitionStream(ClientImpl& client, ReceiveBuffer& buffer, Owner& owner, std::uint32_t partition,
                  std::uint64_t epoch, NodeLink& link, NodeId node);

  // With a `session` other than 0, the stream claims the partition's jobs.
  void open(TopicId topic_id, std::uint32_t subscription_id, const ConsumerOptions& options,
            std::uint32_t lease_ms, std::uint64_t session);
  void grant_credit();
  // Sends queued answers until `max_requests` requests await their response.
  void send_answers(std::size_t max_requests = ReceiveBuffer::kUnconfirmedRequests);
  // Beside the answers of the application. Refused, the messages come again.
  void answer_apart(
      AnswerKind kind, std::vector<OffsetRange> ranges,
      const std::function<void(const Reply&)>& on_reply = [](const Reply&) {});
  void extend_jobs();  // of a worker
  // The partition was taken away. Nothing more of it is handed out; what the application has is
  // answered on this stream, which ends then.
  void retire();
  void close(Answers answers, std::vector<OffsetRange> unseen = {});  // and tells the server
  void end(Answers answers);
  // Ends the stream so that another one can replace it, which keeps the jobs that it claims.
  void make_way(std::vector<OffsetRange> unseen = {});

  NodeLink& link() const { return link_; }
  NodeId node() const { return node_; }
  bool is_open() const { return open_; }
  bool takes_claims() const { return buffer_.takes_claims(partition_); }
  // Returns true if the stream can be used while the partition has this epoch.
  bool serves(std::uint64_t epoch) const { return epoch == epoch_ || (open_ && takes_claims()); }
  bool retiring() const { return retiring_; }

 private:
  void deliver(std::uint32_t stream, const SharedBytes& frame,
               const protocol::Deliver& body) override;
  void stream_closed(std::uint32_t stream, const Error& error) override;
  void opened(const Reply& reply, std::uint32_t own_timeout_ms, std::uint64_t sent_ms,
              std::uint32_t lease_ms);
  void answered(std::uint64_t id, const Reply& reply);
  void retire_if_answered();
  bool keeps_order() const { return pipelined_ || buffer_.holds_keys_back(); }
  void restart(const Error& reason);
  void tell_closed(std::vector<OffsetRange> unseen);
  void ended_by_server(const Error& error, bool refused, bool retriable);

  ClientImpl& client_;
  ReceiveBuffer& buffer_;
  Owner& owner_;
  const std::uint32_t partition_;
  const std::uint64_t epoch_;  // of the partition
  NodeLink& link_;
  const NodeId node_;
  const std::uint32_t id_;
  bool open_ = false;  // the server has confirmed it
  bool pipelined_ = false;
  bool retiring_ = false;
  bool ended_ = false;  // replies that are under way are dropped
  std::uint64_t next_answer_ = 1;
  ReceiveBuffer::Unconfirmed unconfirmed_;
  // Those without outputs. Outputs can wait long for their target, and must not delay the others.
  std::size_t plain_requests_ = 0;
  std::unique_ptr<net::Loop::Timer> answer_timer_;  // to send again what was refused for now
};

}  // namespace andyx::client
