// A connection of a Kafka client. It starts requests in the order that exchange.h describes, sends
// their responses in request order, and stops reading while the next request cannot start. It keeps
// reading while a request merely waits for its response, so that it notices a client that has gone.
//
// Thread: its loop's. Owned by its KafkaDoor.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "protocol/link/frame_connection.h"
#include "server/broker/memory/connection_memory.h"
#include "server/broker/session/session.h"
#include "server/kafka/listener/client_link.h"
#include "server/kafka/listener/pending_request.h"
#include "server/kafka/listener/requests.h"

namespace andyx::server::kafka {

class KafkaDoor;

class KafkaConnection final : private link::FrameHandler, private ConnectionMemory::Owner {
 public:
  KafkaConnection(KafkaDoor& door, std::uint64_t id, std::unique_ptr<net::Connection> connection,
                  const KafkaListenerConfig& listener, PasswordHasher& hasher);
  ~KafkaConnection() override;
  KafkaConnection(const KafkaConnection&) = delete;
  KafkaConnection& operator=(const KafkaConnection&) = delete;

  Session& session() { return session_; }
  KafkaDoor& door() const { return door_; }

  // Records the outcome of a request, and sends the responses whose turn has come.
  void finished(std::uint64_t number, RequestOutcome outcome);
  // Implements Exchange::on_closed() for a request that has not finished.
  void call_if_closed(std::uint64_t number, std::move_only_function<void()> callback);
  // Starts the request that has been waiting, if possible, and pauses or resumes reading.
  void advance();

  // Closes the connection after what is queued has been sent.
  void close(Error reason);
  // Does the same and logs the reason, which the Kafka protocol cannot send to the client.
  void close_with_error(Error reason);
  // Closes the connection if it has timed out. Kafka clients do not ping, so the native idle
  // timeout does not apply.
  void check_idle(std::uint64_t now_ms, std::uint32_t native_timeout_ms);

 private:
  // A request that has started, until its response has been queued.
  struct InFlight {
    const ServedApi* api = nullptr;  // null for a raw SASL token or an unknown API
    std::size_t bytes = 0;
    std::optional<RequestOutcome> outcome{};
    std::move_only_function<void()> on_closed{};
  };

  void on_frame(link::FrameConnection& connection, SharedBytes frame) override;
  std::size_t receive_allowance() const override { return memory_.receive_allowance(); }
  void on_read_end(link::FrameConnection& connection) override;
  void on_writable(link::FrameConnection& connection) override;
  void on_stream_error(link::FrameConnection& connection, const Error& error) override;
  bool on_peer_ended(link::FrameConnection& connection) override;
  void on_closed(link::FrameConnection& connection, const Error& reason) override;
  void check_memory() override;
  void evict(const Error& reason, bool can_send) override;

  Status greet();
  bool reject_other_protocol();
  void update_known();
  void start_next();
  bool may_start(const ServedApi* api);
  Status check_allowed(const ServedApi& api);
  bool runs_alone() const;
  bool is_throttled();
  bool may_receive();
  void update_reading();
  void report_input();
  void send(const ServedApi* api, wire::Encoded response);
  void close_if_finished();
  void note_request(PendingRequest& request, std::int16_t key);
  void wake_stalled_client(std::uint64_t idle_ms);

  KafkaDoor& door_;
  CoreLoop& loop_;
  link::FrameConnection connection_;
  Session session_;
  ConnectionMemory memory_;
  const std::shared_ptr<ClientLink> link_;
  const std::uint64_t opened_ms_;
  std::uint64_t busy_ms_;            // when it last waited for the server
  std::uint64_t peer_ended_ms_ = 0;  // 0 unless the client has closed its side
  std::string client_id_;            // of its first request, for the log

  // The number of departures of brokers when librdkafka last asked for metadata.
  std::optional<std::uint64_t> known_departures_;
  // BrokerDepartures::silent_count() when librdkafka began to produce or consume.
  std::optional<std::uint64_t> known_silences_;

  SharedBytes next_;  // a complete request that has not started; nothing is read meanwhile
  std::deque<InFlight> in_flight_;
  std::uint64_t first_number_ = 0;  // of the oldest request in flight
  std::size_t bytes_in_flight_ = 0;

  bool greeted_ = false;          // a request has arrived
  bool known_ = false;            // the client has authenticated, or does not have to
  bool receiving_large_ = false;  // memory has been requested for the next request
  bool adds_offsets_ = false;     // AddOffsetsToTxn was not followed by a later step
  bool only_administers_ = true;  // no request has shown that the client produces or consumes
  bool holds_locks_ = false;      // a share consumer has fetched, and its locks end with it
  bool awaits_fetch_ = false;     // the last request was a Fetch
  bool send_queue_full_ = false;
  bool paused_ = false;
  bool rejected_ = false;  // a request in flight will close the connection
  bool closing_ = false;
};

}  // namespace andyx::server::kafka
