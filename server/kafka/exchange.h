// One Kafka request and the response that it is owed. The listener creates it and passes it to the
// handler, on the connection's loop, together with the decoded request. The strings and bytes of
// the request point into a frame that lives as long as the Exchange does.
//
// A handler finishes it exactly once, with respond(), respond_nothing() or close(); later calls are
// ignored. If the last pointer is dropped before that, the connection is closed, because the client
// cannot be told what became of its request.
//
// Consecutive Produce requests of a connection run together. Every other request starts when all
// earlier ones have finished, and nothing else starts until it has finished.
//
// Quotas: admit() never rejects a request of a Kafka session as throttled. The listener reports the
// wait in throttle_time_ms and delays the next request. It also charges the bytes of each response,
// except for records, which the handler charges to their topic with Usage::take_answer().
//
// Threads: any, unless a method says otherwise. It may outlive its connection.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <typeindex>

#include "protocol/base/error.h"
#include "server/kafka/wire/encoded.h"

namespace andyx::server {
class CoreLoop;
class Session;
}  // namespace andyx::server

namespace andyx::server::kafka {

class BrokerDepartures;
class FetchSessionCache;

class Exchange {
 public:
  virtual ~Exchange() = default;

  // Returns null once the connection has ended. Only on the connection's loop.
  virtual Session* session() const = 0;
  // Returns the connection's loop.
  virtual CoreLoop& loop() const = 0;
  // Returns the version of the request, which is also that of the response.
  virtual std::int16_t version() const = 0;
  // Returns the client.id of the request, which is empty if the client sent null.
  virtual std::string_view client_id() const = 0;
  // Returns the IP address of the client, without a port.
  virtual const std::string& client_host() const = 0;
  // Returns the name of the listener that accepted the connection.
  virtual const std::string& listener() const = 0;
  // Returns the brokers that have left that listener. Only on the connection's loop, and only while
  // session() is not null.
  virtual const BrokerDepartures& departures() const = 0;
  // Returns the node's fetch sessions, under the same conditions.
  virtual const std::shared_ptr<FetchSessionCache>& fetch_sessions() const = 0;
  // Returns the component that Kafka names refer to, such as "default/default/default".
  virtual const std::string& name_space() const = 0;
  // Returns the size of the request's frame.
  virtual std::size_t request_bytes() const = 0;

  // Encodes the response on this thread, and sends it after those of all earlier requests. The
  // listener fills in throttle_time_ms. The next request never starts from within this call.
  template <typename Response>
  void respond(const Response& response) {
    send(encode(response, version()));
  }
  // Finishes a request that has no response, which is a Produce with acks=0.
  virtual void respond_nothing() = 0;
  // Logs `reason` and closes the connection after the responses to all earlier requests.
  virtual void close(Error reason) = 0;

  // Calls `callback` on the connection's loop if the connection ends before the request has
  // finished; session() is null by then. The callback is destroyed when the request finishes, so it
  // may own the Exchange. It replaces an earlier one, and is called immediately if the connection
  // has ended already. Only on the connection's loop.
  virtual void on_closed(std::move_only_function<void()> callback) = 0;

  // Returns the connection's one object of type T, which is created at the first call. It lives as
  // long as the connection or any of its Exchanges does, and may be destroyed on any thread. Only
  // on the connection's loop.
  template <typename T>
  T& state() {
    std::shared_ptr<void>& slot = state_slot(typeid(T));
    if (!slot) slot = std::make_shared<T>();
    return *static_cast<T*>(slot.get());
  }

 protected:
  virtual void send(wire::Encoded response) = 0;
  virtual std::shared_ptr<void>& state_slot(std::type_index type) = 0;
};

using ExchangePtr = std::shared_ptr<Exchange>;

}  // namespace andyx::server::kafka
