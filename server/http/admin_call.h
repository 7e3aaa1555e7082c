// One HTTP request that is served by operations of server/api. It admits each operation, waits for
// quotas, retries errors that are known to have changed nothing, and responds exactly once.
//
// Thread: the HTTP loop. The operations in progress keep it alive.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "clients/cpp/src/admin_values.h"
#include "server/api/admission.h"
#include "server/api/password_hasher.h"
#include "server/encoding/descriptions.h"
#include "server/http/routes.h"

namespace andyx::server::http {

class AdminCall : public std::enable_shared_from_this<AdminCall> {
 public:
  AdminCall(const Asker& asker, Request asked, Respond respond);

  const Request request;
  // The resource of the next operation. It starts as the one in the request's path.
  std::string path, name;
  Settings settings;
  std::uint64_t extra_ms = 0;  // how much longer than usual an operation may take

  // Calls `operation(token, arguments...)`, and passes its result to `then(call, result)` on the
  // loop. An operation that returns nothing also gets a Done. If the operation is not admitted, the
  // request fails, and if the client has disconnected, nothing more happens.
  template <Action action, typename Returned, typename... Parameters, typename Then,
            typename... Arguments>
  void run(Returned (*operation)(Admitted<action>, Parameters...), Then then,
           Arguments... arguments) {
    start([=](AdminCall& call) {
      Session* const session = call.ready_session(action);
      if (session == nullptr) return;
      auto admitted = admit<action>(*session, call.resource());
      if (!admitted) {
        if (!call.retry(admitted.error())) call.reject(admitted.error());
      } else if constexpr (std::is_void_v<Returned>) {
        operation(std::move(*admitted), arguments..., call.on_loop(then));
      } else {
        then(call, operation(std::move(*admitted), arguments...));
      }
    });
  }

  // Hashes a new password on the hasher's thread, and passes its verifiers to `then` on the loop.
  // Call it only after a permission check, because hashing is expensive.
  void hash_password(std::string password,
                     std::function<void(AdminCall&, const PasswordVerifiers&)> then);

  // Returns null if the client has disconnected.
  Session* session() const;

  void respond(Response response);
  // Returns true, after responding with the error, if `result` is one.
  template <typename T>
  bool failed(const Result<T>& result) {
    if (!result) reject(result.error());
    return !result;
  }

 private:
  using Attempt = std::function<void(AdminCall&)>;

  // Returns a Done that any thread may call.
  template <typename Then>
  auto on_loop(Then then) {
    return [self = shared_from_this(), then](auto result) {
      self->post([then, result = std::move(result)](AdminCall& call) {
        if (result || !call.retry(result.error())) then(call, result);
      });
    };
  }

  void reject(const Error& error);  // responds with it, and counts it in the metrics
  Resource resource() const;
  void start(Attempt attempt);
  // Returns null if the operation cannot run now. It is attempted again if it has to wait.
  Session* ready_session(Action action);
  bool retry(const Error& error);
  void attempt_after(std::uint64_t delay_ms);
  void watch_deadline();
  void post(std::move_only_function<void(AdminCall&) const> work);

  CoreLoop& loop_;
  PasswordHasher& hasher_;
  const std::uint64_t session_id_;
  Respond respond_;  // empty after the response
  Attempt attempt_;
  std::uint64_t deadline_ms_ = 0, backoff_ms_ = 0;
  Error last_error_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

// Makes a route's handler of a function.
template <void (*handler)(AdminCall& call)>
void by_api(const Asker& asker, Request request, Respond respond) {
  const auto call = std::make_shared<AdminCall>(asker, std::move(request), std::move(respond));
  handler(*call);
}

// Converts a description to the client's value, from which clients/text makes JSON.
template <typename Value, typename Table, typename... Description>
Value client_value(Value (*decode)(const Table&), const Description&... description) {
  flatbuffers::FlatBufferBuilder builder;
  const auto table = make_info(builder, description...);
  return decode(*flatbuffers::GetTemporaryPointer(builder, table));
}

// ---- Continuations for AdminCall::run()

// Responds with `text(value)`.
template <typename Text>
auto then_show(Text text, int status = 200) {
  return [=](AdminCall& call, const auto& value) {
    if (!call.failed(value)) call.respond(json(text(*value), status));
  };
}
// Continues with `next(call)` if the operation has succeeded.
template <typename Next>
auto then_continue(Next next) {
  return [=](AdminCall& call, const auto& result) {
    if (!call.failed(result)) next(call);
  };
}
// Responds with 204, also if the resource did not exist.
inline auto then_removed(ErrorCode was_not_there) {
  return [=](AdminCall& call, const auto& result) {
    if ((!result && result.error().code == was_not_there) || !call.failed(result))
      call.respond({.status = 204, .type = {}, .body = {}});
  };
}

// Responds with the description of the topic in the request's path.
void show_topic(AdminCall& call);

}  // namespace andyx::server::http
