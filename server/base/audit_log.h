// Who has done what, and who was not allowed to: a line of JSON for each, in a file that rotates.
// Written by a dedicated thread; events that it cannot write in time, or at all, are counted.
// Any thread.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <string_view>

#include "protocol/base/error.h"

namespace spdlog {
class logger;
namespace details {
class thread_pool;
}
}  // namespace spdlog

namespace andyx::server {

struct AuditEvent {
  std::string_view who;            // the user, token or node; empty: nobody has said
  std::string_view from;           // address
  std::string_view what;           // "topic create"
  std::string_view on = {};        // "shop/orders/eu/invoices"; empty: the cluster, or nothing
  std::string_view change = {};    // "admin:shop"; empty: there is no more to say
  const Error* refused = nullptr;  // null: it was allowed
};

class AuditLog {
 public:
  // kIo: the file cannot be written.
  static Result<std::unique_ptr<AuditLog>> open(const std::string& path);
  ~AuditLog();  // what was told is in the file then

  void tell(const AuditEvent& event);
  std::size_t take_lost();  // since it was last asked

 private:
  AuditLog() = default;

  std::atomic<std::size_t> failed_writes_{0};  // must outlive the writer
  std::shared_ptr<spdlog::details::thread_pool> writer_;
  std::shared_ptr<spdlog::logger> log_;
  std::size_t lost_ = 0;  // until the last time
};

}  // namespace andyx::server
