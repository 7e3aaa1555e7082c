#include <algorithm>
#include <deque>
#include <utility>

#include "protocol/net/local.h"
#include "protocol/net/system_environment.h"
#include "protocol/net/uv_connection.h"
#include "protocol/net/uv_look_up.h"

namespace andyx::net {
namespace {

// RFC 8305, section 5: an address is given so long before the next one is tried beside it. Less
// where that would take more than half of the time.
constexpr std::uint64_t kAheadMs = 250;
constexpr std::uint64_t kMinAheadMs = 10;

// One call of connect(): looks the name up and tries its addresses, each beside those before. The
// first that connects wins. Kept alive by its handle, and while it calls `done`.
class Attempt final : public std::enable_shared_from_this<Attempt> {
 public:
  Attempt(UvLoop& loop, Address address, OnConnected done)
      : loop_(loop),
        address_(std::move(address)),
        done_(std::move(done)),
        timeout_(loop.timer()),
        next_one_(loop.timer()) {}

  void start(std::uint32_t timeout_ms) {
    deadline_ms_ = loop_.now_ms() + timeout_ms;
    timeout_->start(timeout_ms, 0, [this, timeout_ms] {
      fail_all(ErrorCode::kTimedOut, " within " + std::to_string(timeout_ms) + " ms");
    });
    // From the loop, so that `done` never runs inside connect().
    loop_.at_end_of_turn([self = shared_from_this()] { self->look_up(); });
  }

  void cancel() {
    if (std::exchange(finished_, true)) return;
    stop_all();
    done_ = nullptr;
  }

 private:
  // One address.
  struct Try {
    SocketAddress to;
    std::shared_ptr<UvConnection> socket;  // while it is tried
    std::string outcome = "not tried";
    bool refused = false;
  };

  void look_up() {
    if (finished_ || loop_.closing()) return;
    if (const auto numeric = numeric_address(address_)) return found(std::vector{*numeric});
    not_found_ = "the DNS lookup has not finished";
    look_up_.emplace(loop_, address_.host,
                     [this](const Resolver::Found& addresses) { found(addresses); });
  }

  void found(const Resolver::Found& addresses) {
    if (!addresses) {
      not_found_ = addresses.error().message;
      return fail_all(ErrorCode::kUnreachable);
    }
    for (const auto& to : *addresses) {
      set_port(tries_.emplace_back(to).to, address_.port);
    }
    const auto now_ms = loop_.now_ms();
    const auto left_ms = deadline_ms_ > now_ms ? deadline_ms_ - now_ms : 0;
    ahead_ms_ = std::clamp(left_ms / 2 / tries_.size(), kMinAheadMs, kAheadMs);
    try_next();
  }

  void try_next() {
    if (started_ == tries_.size() || loop_.closing()) return;
    Try& one = tries_[started_++];
    one.socket = UvConnection::make(loop_);
    if (one.socket == nullptr) return failed(one, UV_ENFILE);
    one.outcome = "no response";
    next_one_->start(ahead_ms_, 0, [this] { try_next(); });
    const int rc = one.socket->connect(one.to, [this, &one](int status) {
      status == 0 ? finish(std::exchange(one.socket, nullptr)->established()) : failed(one, status);
    });
    if (rc != 0) failed(one, rc);
  }

  void failed(Try& one, int error) {
    one.outcome = uv_strerror(error);
    one.refused = error == UV_ECONNREFUSED;
    drop(one);
    if (++failed_ == tries_.size()) return fail_all(ErrorCode::kUnreachable);
    if (&one == &tries_[started_ - 1]) try_next();  // the others still have the start that they had
  }

  static void drop(Try& one) {
    if (one.socket != nullptr)
      std::exchange(one.socket, nullptr)->abort(Error{ErrorCode::kUnreachable, "not needed"});
  }

  void fail_all(ErrorCode code, const std::string& when = {}) {
    const char* const remedy =
        tries_.empty()
            ? "Check the spelling of the host name and the DNS configuration of this machine."
            : "Check that the server is running, that the host and port are correct, and that no "
              "firewall blocks the connection.";
    auto failure =
        fail(code, "cannot connect to " + address_.text() + when + ": " + outcomes(), remedy);
    failure.error().refused = std::ranges::any_of(tries_, &Try::refused);
    finish(std::move(failure));
  }

  // Why there is no connection. Of a name, for each of its addresses.
  std::string outcomes() const {
    if (tries_.empty()) return not_found_;
    if (!look_up_) return tries_.front().outcome;
    std::string text;
    for (const auto& one : tries_) {
      text += (text.empty() ? "" : ", ") + numbers_of(one.to).text() + " (" + one.outcome + ")";
    }
    return text;
  }

  void finish(Result<std::unique_ptr<Connection>> result) {
    if (std::exchange(finished_, true)) return;
    const auto keep = shared_from_this();
    stop_all();
    auto done = std::exchange(done_, nullptr);
    done(std::move(result));
  }

  void stop_all() {
    timeout_.reset();
    next_one_.reset();
    look_up_.reset();
    for (auto& one : tries_) drop(one);
  }

  UvLoop& loop_;
  const Address address_;
  OnConnected done_;
  std::unique_ptr<Loop::Timer> timeout_, next_one_;
  std::uint64_t deadline_ms_ = 0, ahead_ms_ = 0;
  std::optional<LookUp> look_up_;  // of a name
  std::string not_found_;
  std::deque<Try> tries_;
  std::size_t started_ = 0, failed_ = 0;
  bool finished_ = false;
};

class UvConnecting final : public Connecting {
 public:
  explicit UvConnecting(std::shared_ptr<Attempt> attempt) : attempt_(std::move(attempt)) {}
  UvConnecting(const UvConnecting&) = delete;
  UvConnecting& operator=(const UvConnecting&) = delete;
  ~UvConnecting() override { attempt_->cancel(); }

 private:
  std::shared_ptr<Attempt> attempt_;
};

}  // namespace

std::unique_ptr<Connecting> SystemEnvironment::connect(Loop& loop, const Address& address,
                                                       std::uint32_t timeout_ms, OnConnected done) {
  if (address.is_path()) return connect_local(loop, address.host, std::move(done));
  auto attempt = std::make_shared<Attempt>(UvLoop::of(loop), address, std::move(done));
  attempt->start(timeout_ms);
  return std::make_unique<UvConnecting>(std::move(attempt));
}

}  // namespace andyx::net
