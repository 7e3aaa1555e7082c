// A response whose parts are filled in by operations on several loops. Each operation holds a
// shared pointer to it and writes only its own part. The response is sent when the last pointer is
// dropped, on whichever thread that is.
#pragma once

#include <utility>

#include "server/kafka/exchange.h"

namespace andyx::server::kafka {

template <typename Response>
class PendingResponse {
 public:
  explicit PendingResponse(ExchangePtr exchange) : exchange_(std::move(exchange)) {}
  ~PendingResponse() { exchange_->respond(response_); }
  PendingResponse(const PendingResponse&) = delete;
  PendingResponse& operator=(const PendingResponse&) = delete;

  // The parts must not move, so reserve each array before its first operation starts. Give each
  // part an error code at first, because a node that stops drops its operations.
  Response& response() { return response_; }

 private:
  ExchangePtr exchange_;
  Response response_{};
};

}  // namespace andyx::server::kafka
