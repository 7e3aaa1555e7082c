#include "server/kafka/listener/pending_request.h"

#include <algorithm>
#include <utility>

#include "protocol/frame/frame_prefix.h"
#include "server/broker/loop/core_loop.h"
#include "server/kafka/listener/kafka_connection.h"
#include "server/kafka/listener/kafka_door.h"
#include "server/kafka/names.h"
#include "server/kafka/wire/writer.h"

namespace andyx::server::kafka {

PendingRequest::PendingRequest(std::shared_ptr<ClientLink> link, std::uint64_t number,
                               SharedBytes frame, const wire::RequestHeader& header)
    : link_(std::move(link)),
      name_space_(namespace_of(link_->connection->session(), link_->listener.name_space)),
      number_(number),
      frame_(std::move(frame)),
      header_(header) {}

PendingRequest::~PendingRequest() {
  if (finished_) return;
  finish({.close = Error{ErrorCode::kTimedOut, "a request was abandoned without a response"}});
}

Session* PendingRequest::session() const {
  return link_->connection == nullptr ? nullptr : &link_->connection->session();
}

const BrokerDepartures& PendingRequest::departures() const {
  return link_->connection->door().update_departures();
}

const std::shared_ptr<FetchSessionCache>& PendingRequest::fetch_sessions() const {
  return link_->connection->door().fetch_sessions();
}

void PendingRequest::on_closed(std::move_only_function<void()> callback) {
  if (finished_) return;
  if (link_->connection == nullptr) return callback();
  link_->connection->call_if_closed(number_, std::move(callback));
}

void PendingRequest::send(wire::Encoded response, std::optional<Error> close_reason) {
  wire::store(response.fields.mutable_data() + frame::kPrefixBytes, header_.correlation_id);
  finish({.response = std::move(response), .close = std::move(close_reason)});
}

void PendingRequest::send_raw(std::string_view bytes) {
  RequestOutcome outcome;
  SharedBytes& framed = outcome.response.fields;
  framed = SharedBytes::allocate(frame::kPrefixBytes + bytes.size());
  wire::store(framed.mutable_data(), static_cast<std::uint32_t>(bytes.size()));
  std::ranges::copy(bytes, framed.mutable_data() + frame::kPrefixBytes);
  finish(std::move(outcome));
}

void PendingRequest::finish(RequestOutcome outcome) {
  if (finished_.exchange(true) || link_->ended) return;
  const std::size_t size = outcome.response.size_bytes();
  MemoryCharge in_transit = link_->loop.node().memory.charge(
      MemoryKind::kResponses, size > ConnectionMemory::kSmallRequestBytes ? size : 0);
  link_->loop.run_or_post([link = link_, number = number_, outcome = std::move(outcome),
                           in_transit = std::move(in_transit)]() mutable {
    in_transit.resize(0);
    if (link->connection != nullptr) link->connection->finished(number, std::move(outcome));
  });
}

}  // namespace andyx::server::kafka
