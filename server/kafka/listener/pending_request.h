// The listener's implementation of Exchange: it carries the outcome of a request back to its
// connection. The threads and the lifetime are those that exchange.h describes.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/kafka/exchange.h"
#include "server/kafka/listener/client_link.h"
#include "server/kafka/wire/reader.h"

namespace andyx::server::kafka {

// What the connection does when it is the turn of a finished request.
struct RequestOutcome {
  wire::Encoded response{};      // nothing is sent if it is empty
  std::optional<Error> close{};  // then the connection closes, for this reason
};

class PendingRequest final : public Exchange {
 public:
  // `number` counts the requests of the connection. `header` refers to `frame`.
  PendingRequest(std::shared_ptr<ClientLink> link, std::uint64_t number, SharedBytes frame,
                 const wire::RequestHeader& header);
  ~PendingRequest() override;
  PendingRequest(const PendingRequest&) = delete;
  PendingRequest& operator=(const PendingRequest&) = delete;

  Session* session() const override;
  CoreLoop& loop() const override { return link_->loop; }
  std::int16_t version() const override { return header_.version; }
  std::string_view client_id() const override { return header_.client_id; }
  const std::string& client_host() const override { return link_->host; }
  const std::string& listener() const override { return link_->listener.name; }
  const BrokerDepartures& departures() const override;
  const std::shared_ptr<FetchSessionCache>& fetch_sessions() const override;
  const std::string& name_space() const override { return name_space_; }
  std::size_t request_bytes() const override { return frame_.size(); }
  void respond_nothing() override { finish({}); }
  void close(Error reason) override { finish({.close = std::move(reason)}); }
  void on_closed(std::move_only_function<void()> callback) override;
  void send(wire::Encoded response) override { send(std::move(response), std::nullopt); }

  ClientLink& link() const { return *link_; }
  // Sends the response, and then closes the connection if there is a reason.
  void send(wire::Encoded response, std::optional<Error> close_reason);
  // Sends bytes that have a size but no response header.
  void send_raw(std::string_view bytes);

 private:
  std::shared_ptr<void>& state_slot(std::type_index type) override {
    return link_->handler_states[type];
  }
  void finish(RequestOutcome outcome);

  const std::shared_ptr<ClientLink> link_;
  const std::string name_space_;
  const std::uint64_t number_;
  const SharedBytes frame_;
  const wire::RequestHeader header_;
  std::atomic<bool> finished_{false};
};

using PendingRequestPtr = std::shared_ptr<PendingRequest>;

}  // namespace andyx::server::kafka
