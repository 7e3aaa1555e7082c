// A blocking connection to one broker. One fiber uses it, and its loop runs on another.
#pragma once

#include <deque>
#include <memory>

#include "protocol/net/tcp.h"
#include "tests/sim/cluster/kafka/offset_checker.h"
#include "tests/sim/cluster/runtime/history.h"
#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation::kafka {

template <typename Request>
struct Reply : Request::Response {
  Code error = Code::kNetworkException;  // the first one in the response, if that has arrived
  bool ok() const { return error == Code::kNone; }
};

class Connection {
 public:
  // Waits until it is connected or has failed.
  Connection(net::Loop& loop, const net::Address& address);
  Connection(const Connection&) = delete;
  ~Connection() { close(); }

  const std::string& host() const { return host_; }
  bool is_open() const;
  // Returns whether receive() can return a response without waiting.
  bool has_response() const;

  template <typename Request>
  void send(const Request& request, std::int16_t version, bool expects_response = true) {
    if (is_open()) offsets_.sent(request);
    wire::Writer out(version, Request::kApi.is_flexible(version));
    write_header(out, Request::kApi);
    api::transfer(out, request);
    send_frame(std::move(out).finish(), expects_response);
  }

  // Waits for the response to the oldest request. A timeout closes the connection.
  template <typename Request>
  Reply<Request> receive(Time timeout) {
    Reply<Request> reply;
    const SharedBytes frame = receive_frame(timeout);
    if (frame.empty()) return reply;
    api::Reader in(frame);
    in.header();
    in.start(Request::kApi);
    api::transfer(in, reply);
    if (const Status status = in.status(); !status)
      violation("kafka-bad-response", "{}: {}", Request::kApi.name, status.error().message);
    reply.error = in.first_error;
    offsets_.received(static_cast<const typename Request::Response&>(reply));
    return reply;
  }

 private:
  struct State;

  void write_header(wire::Writer& out, const wire::Api& kind);
  void send_frame(const wire::Encoded& request, bool expects_response);
  // Returns the response behind the header of its request, from which a reader gets the version.
  SharedBytes receive_frame(Time timeout);
  void close();

  net::Loop& loop_;
  const std::string host_;
  std::shared_ptr<State> state_;
  OffsetChecker offsets_{host_};
  std::deque<SharedBytes> headers_;  // of the requests in flight
  std::int32_t correlation_id_ = 0;
};

}  // namespace andyx::simulation::kafka
