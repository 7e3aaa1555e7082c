#include "server/http/admin_call.h"

#include <algorithm>

#include "server/broker/loop/core_loop.h"
#include "server/broker/session/authentication.h"

namespace andyx::server::http {
namespace {

constexpr std::uint64_t kFirstBackoffMs = 50, kMaxAdminBackoffMs = 1'000;

}  // namespace

AdminCall::AdminCall(const Asker& asker, Request asked, Respond respond)
    : request(std::move(asked)),
      path(level_path(request)),
      name(name_in(request, "subscription") + name_in(request, "producer") +
           name_in(request, "group") + name_in(request, "transactional_id")),
      loop_(asker.session.loop()),
      hasher_(asker.hasher),
      session_id_(asker.session.id()),
      respond_(std::move(respond)) {}

Resource AdminCall::resource() const {
  return {.path = path, .name = name, .settings = settings, .bytes = request.body.size()};
}

Session* AdminCall::session() const { return loop_.find_session(session_id_); }

void AdminCall::reject(const Error& error) {
  auto& errors = loop_.node().errors;
  if (const auto code = static_cast<std::size_t>(error.code); code < errors.size())
    errors[code].fetch_add(1, std::memory_order_relaxed);
  respond(problem(error));
}

void AdminCall::respond(Response response) {
  if (!respond_) return;
  if (Session* const session = loop_.find_session(session_id_))
    session->usage().take_answer(0, response.body.size());
  std::exchange(respond_, nullptr)(std::move(response));
}

void AdminCall::hash_password(std::string password,
                              std::function<void(AdminCall&, const PasswordVerifiers&)> then) {
  const Session* const asking = session();
  if (asking == nullptr) return;
  hasher_.make_verifiers(peer_host(*asking),
                         asking->identity() ? asking->identity()->spec.name : "",
                         std::move(password), loop_.net_loop(),
                         [self = shared_from_this(),
                          then = std::move(then)](const Result<PasswordVerifiers>& verifiers) {
                           if (!self->failed(verifiers)) then(*self, *verifiers);
                         });
}

void AdminCall::start(Attempt attempt) {
  const bool first = deadline_ms_ == 0;
  deadline_ms_ = loop_.net_loop().now_ms() + kAnswerMs + extra_ms;
  backoff_ms_ = kFirstBackoffMs;
  last_error_ = {ErrorCode::kTimedOut, "the cluster has not responded"};
  if (first) watch_deadline();
  attempt_ = attempt;
  attempt(*this);  // a copy, because its continuation may start the next operation
}

Session* AdminCall::ready_session(Action action) {
  Session* const session = respond_ ? loop_.find_session(session_id_) : nullptr;
  if (session == nullptr || !is_throttled(*session, action, resource())) return session;
  last_error_ = {ErrorCode::kOverloaded, "the request is throttled by " + session->usage().why()};
  attempt_after(std::min(session->usage().wait_ms(), kMaxAdminBackoffMs));
  return nullptr;
}

bool AdminCall::retry(const Error& error) {
  // Waiting does not help with these, or only for longer than a request should take.
  if (!error.retriable() || error_info(error.code).stored != Storedness::kNotStored ||
      error.code == ErrorCode::kDiskFull || error.code == ErrorCode::kNotInSync ||
      error.code == ErrorCode::kShuttingDown || error.code == ErrorCode::kObjectStoreUnavailable)
    return false;
  last_error_ = error;
  attempt_after(std::exchange(backoff_ms_, std::min(2 * backoff_ms_, kMaxAdminBackoffMs)));
  return true;
}

void AdminCall::attempt_after(std::uint64_t delay_ms) {
  loop_.deadlines().add(loop_.net_loop().now_ms() + delay_ms, alive_,
                        [self = shared_from_this(), attempt = attempt_] { attempt(*self); });
}

void AdminCall::watch_deadline() {
  loop_.deadlines().add(deadline_ms_, alive_, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    if (self->loop_.net_loop().now_ms() < self->deadline_ms_) return self->watch_deadline();
    const Error& last = self->last_error_;
    self->respond(problem({.code = ErrorCode::kTimedOut,
                           .message = "the request did not complete within " +
                                      std::to_string(kAnswerMs + self->extra_ms) +
                                      " ms; the last error was " + std::string(last.name()) + ": " +
                                      last.message,
                           .specific_remedy = last.specific_remedy}));
  });
}

void AdminCall::post(std::move_only_function<void(AdminCall&) const> work) {
  loop_.net_loop().post([self = shared_from_this(), work = std::move(work)] { work(*self); });
}

}  // namespace andyx::server::http
