// The way in by HTTP with its loop, which has no partitions. Part of the composition root.
//
// Threads: as the methods say. Answers come to its loop from all others, so it ends with them.
#pragma once

#include <memory>

#include "protocol/net/threads.h"
#include "server/app/health_listener.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/http/gateway.h"

namespace andyx::server {

class HttpService {
 public:
  // Takes over the connections of `listener`, which must outlive the service. Returns null if
  // `listener` is null.
  static Result<std::unique_ptr<HttpService>> start(Node& node, HealthListener* listener,
                                                    std::shared_ptr<const Image> image);
  ~HttpService();

  void image(std::shared_ptr<const Image> image);  // any thread
  void take_no_more();                             // any thread
  void stop();                                     // ends the thread
  void release() { loop_->release(); }             // when all loops have stopped

  void disconnect_clients(const Error& why) { loop_->disconnect_clients(why); }  // any thread

 private:
  HttpService(HealthListener& listener, std::unique_ptr<BrokerLoop> loop);

  HealthListener& listener_;
  const std::unique_ptr<BrokerLoop> loop_;
  std::unique_ptr<http::Gateway> gateway_;
  net::Thread thread_;
};

}  // namespace andyx::server
