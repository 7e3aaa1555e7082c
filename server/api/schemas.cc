#include "server/api/schemas.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>
#include "server/broker/assembly/broker_loop.h"
#include "server/broker/calls/follow.h"
#include "server/broker/memory/connection_memory.h"
#include "server/broker/memory/memory_governor.h"
#include "server/broker/schemas/loop_schemas.h"
#include "server/broker/session/session.h"
#include "server/core/base/tenant_ledger.h"
#include "server/registry/request.h"

namespace andyx::server {
namespace {

// How long a request waits for its quota or its turn, or competes with other changes to its
// subject.
constexpr std::uint64_t kRegistryPatienceMs = 10'000;
// This bounds the responses for a client that does not read them.
constexpr std::size_t kMaxRegistryRequestsPerSession = 2;

std::unexpected<Error> registry_is_busy() {
  return fail(ErrorCode::kOverloaded, "the schema registry has too many concurrent requests");
}

RegistryResponse registry_error(const registry::Rejection& rejection) {
  return {rejection.status(),
          registry::error_json(std::to_underlying(rejection.code), rejection.message)};
}

// Evaluates a request on a worker and proposes its change, again if the subject has changed.
class RegistryWork : public std::enable_shared_from_this<RegistryWork> {
 public:
  RegistryWork(const Session& session, registry::Request request, Done<RegistryResponse> done)
      : loop_(session.loop()),
        session_id_(session.id()),
        request_(std::move(request)),
        done_(std::move(done)),
        deadline_ms_(loop_.net_loop().now_ms() + kRegistryPatienceMs) {}

  void start() {
    using enum registry::Operation;
    if (request_.operation == kRead) return admit_as<Action::kSchemaRead>();
    if (request_.operation == kRegister) return admit_as<Action::kSchemaRegister>();
    if (request_.operation == kDelete) return admit_as<Action::kSchemaDelete>();
    admit_as<Action::kSchemaConfigure>();
  }

 private:
  bool is_late() const { return loop_.net_loop().now_ms() >= deadline_ms_; }

  template <Action action>
  void admit_as() {
    Session* const session = loop_.find_session(session_id_);
    if (session == nullptr) return;
    const Resource resource{
        .path = request_.name_space, .name = request_.subject, .bytes = request_.content.size()};
    if (is_throttled(*session, action, resource) && !is_late()) return wait_for_quota(*session);
    const auto admitted = admit<action>(*session, resource);
    if (!admitted) return done_(std::unexpected(admitted.error()));
    if (auto content = registry::quick_response(
            {request_, schemas_of(loop_.image()), loop_.node().schemas->cache()}))
      return done_(RegistryResponse{.content = std::move(*content)});
    enqueue();
  }

  void enqueue() {
    // The charge of the admission would hold up producers while the request waits for its turn.
    memory_ = loop_.node().memory.charge(MemoryKind::kThrottled, request_.content.size());
    auto& sessions = broker_of(loop_).schemas().requesting_sessions;
    if (sessions.count(session_id_) >= kMaxRegistryRequestsPerSession ||
        (memory_.bytes() > ConnectionMemory::kSmallRequestBytes &&
         loop_.node().governor->limits_throttled_requests()))
      return done_(registry_is_busy());
    done_ = [&sessions, entry = sessions.insert(session_id_),
             done = std::move(done_)](Result<RegistryResponse> response) mutable {
      sessions.erase(entry);
      done(std::move(response));
    };
    evaluate();
  }

  void wait_for_quota(Session& session) {
    constexpr std::uint64_t kMaxPauseMs = 1'000;
    memory_ = loop_.node().memory.charge(MemoryKind::kThrottled, request_.content.size());
    if (loop_.node().governor->limits_throttled_requests()) deadline_ms_ = 0;
    alive_ = std::make_shared<bool>(true);
    loop_.deadlines().add(
        std::min(deadline_ms_,
                 loop_.net_loop().now_ms() + std::min(session.usage().wait_ms(), kMaxPauseMs)),
        alive_, [self = shared_from_this()] { self->start(); });
  }

  void evaluate() {
    broker_of(loop_).schemas().requests.add(
        std::string(tenant_in(request_.name_space)),
        [self = shared_from_this(), image = loop_.image_pointer(),
         queued_ms = net::boottime_ms()]() mutable {
          // The client of an old request has given up, and skipping it keeps the queue short.
          const bool is_old = net::boottime_ms() > queued_ms + kRegistryPatienceMs;
          if (!is_old)
            self->result_ = self->request_.handler(
                {self->request_, schemas_of(*image), self->loop_.node().schemas->cache()});
          return [self = std::move(self), is_old] {
            is_old ? self->done_(registry_is_busy()) : self->evaluated();
          };
        });
  }

  void evaluated() {
    if (!result_ && result_.error().is_miss && !has_caught_up_) return catch_up();
    if (!result_) return done_(registry_error(result_.error()));
    std::optional<Wish>& change = result_->change;
    if (!change) return done_(RegistryResponse{.content = std::move(result_->content)});
    if (has_changed_) return done_(registry_is_busy());  // Another request has undone the change.
    propose(
        loop_, std::move(*change),
        [self = shared_from_this(), content = std::move(result_->content)](const Status& status) {
          self->loop_.run_or_post([self, content, status] { self->proposed(status, content); });
        });
  }

  void proposed(const Status& status, const std::string& content) {
    has_changed_ = status.has_value();
    if (status) return content.empty() ? evaluate() : done_(RegistryResponse{.content = content});
    switch (status.error().code) {
      case ErrorCode::kSchemaConflict:
        return is_late() ? done_(registry_is_busy()) : catch_up();
      case ErrorCode::kBadArgument:
      case ErrorCode::kLimitReached:
      case ErrorCode::kTenantInactive:
        return done_(registry_error(
            registry::reject(registry::Code::kNotPermitted, status.error()).error()));
      default:
        return done_(std::unexpected(status.error()));
    }
  }

  void catch_up() {
    has_caught_up_ = true;
    loop_.catch_up().request([self = shared_from_this()](const Status& status) {
      if (!status) return self->done_(std::unexpected(status.error()));
      self->evaluate();
    });
  }

  CoreLoop& loop_;
  const std::uint64_t session_id_;
  const registry::Request request_;
  Done<RegistryResponse> done_;
  std::uint64_t deadline_ms_;
  MemoryCharge memory_;
  registry::Checked<registry::Evaluation> result_;
  bool has_caught_up_ = false, has_changed_ = false;
  std::shared_ptr<bool> alive_;
};

}  // namespace

void serve_registry(Session& session, RegistryCall call, Done<RegistryResponse> done) {
  if (call.content.size() > registry::kMaxRequestBytes)
    return done(registry_error({registry::Code::kTooLarge,
                                "The request is too large. A schema can have at most 512 KiB."}));
  auto request = registry::parse_request(call.method, call.target);
  if (!request) return done(registry_error(request.error()));
  if (call.name_space.empty())
    call.name_space = user_namespace(session);
  else if (const Status valid = check_namespace(call.name_space); !valid)
    return done(std::unexpected(valid.error()));
  request->name_space = call.name_space.empty() ? "default/default/default" : call.name_space;
  request->content = std::move(call.content);
  request->max_response_bytes = call.max_response_bytes;
  std::make_shared<RegistryWork>(session, std::move(*request), std::move(done))->start();
}

std::vector<RegistryNamespace> list_registry_namespaces(Admitted<Action::kLevelList> admitted) {
  Session& session = admitted.session();
  std::vector<RegistryNamespace> found;
  for (const RegistryNamespace& one : schemas_of(admitted.image()).namespaces) {
    if (session.access().permits(session, Right::kDescribe, Place::of_subject(one.name_space, {})))
      found.push_back(one);
  }
  return found;
}

}  // namespace andyx::server
