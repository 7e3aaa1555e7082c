// What one connection uses of the quotas of its user and of the tenants that it has to do with, and
// how long it has to wait for that.
//
// Thread: the connection's loop.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "server/broker/loop/allowance.h"

namespace andyx::server {

class Session;
struct Place;

class Usage {
 public:
  explicit Usage(const Session& session) : session_(session) {}

  // False: nothing that it does is counted.
  bool counts() const;
  // Excludes this session from connection quotas. All HTTP connections of a user count as one,
  // which is the connection of the client that carries their messages.
  void exempt_from_connection_quota() { is_connection_ = false; }
  // The connection has to do with `place`. kLimitReached: it is one too many.
  Status enter(const Place& place);
  void take_request(const Place& place, std::size_t bytes);
  // Counts a commit or a join toward the request quotas of the user and the tenant, and calls
  // `start`. With `waits`, it does so only once those quotas allow it, and not if the session ends
  // before. At most one request of a session may wait.
  void take_group_request(std::string_view name_space, bool waits,
                          std::move_only_function<void()> start);
  // Bytes for the client. `topic`: whose messages they are; 0: none.
  void take_answer(TopicId topic, std::size_t bytes);
  // Applies the client quotas too. `name_space` is that of the listener.
  void set_kafka_client(std::string_view client_id, std::string_view name_space);
  // Somebody else speaks, or the metadata say other things of quotas.
  void changed();

  // The client gets no messages, and its requests wait.
  bool waits() { return exceeded() && !throttled_in_frontend_; }
  // Returns whether a quota is exceeded.
  bool exceeded();
  // Makes waits() return false, for a frontend that delays whole requests by exceeded(). A request
  // that is admitted in several parts is then not rejected halfway.
  void throttle_in_frontend() { throttled_in_frontend_ = true; }
  std::uint64_t wait_ms() const;  // from now on
  std::string why() const;        // "quota-bytes-in=1000000 of tenant shop"

 private:
  // Of one owner of quotas: it counts among his connections.
  class Share {
   public:
    Share() = default;
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;
    ~Share() { set(nullptr); }
    void set(std::shared_ptr<Allowance> allowance);
    Result<bool> connect();  // true: it had not been before
    const std::shared_ptr<Allowance>& allowance() const { return allowance_; }

   private:
    std::shared_ptr<Allowance> allowance_;  // null: he has no quotas
    bool connected_ = false;
  };

  void find_user();
  void find_client_quotas();
  void find_tenant(const std::string& name, Share& share) const;
  Share& share_of(std::string_view tenant);
  std::array<Share*, 5> shares_of(const Place& place);  // the last is null without a tenant
  void use(const Share& share, std::uint64_t Quotas::* what, std::uint64_t amount);

  const Session& session_;
  bool is_connection_ = true;
  bool throttled_in_frontend_ = false;
  Share user_;
  Share client_in_, client_out_, client_requests_;  // each can come from another entity
  std::string client_id_, listener_namespace_;  // the latter is empty unless the client uses Kafka
  std::map<std::string, Share, std::less<>> tenants_;
  std::uint64_t until_ns_ = 0;  // 0: it does not wait
  std::shared_ptr<Allowance> waits_for_;
  const QuotaKey* quota_ = nullptr;  // of that one
  std::shared_ptr<std::move_only_function<void()>> waiting_group_request_;
};

}  // namespace andyx::server
