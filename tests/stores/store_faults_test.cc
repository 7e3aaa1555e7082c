// What becomes of the metadata when a real database fails under them: what was confirmed is there,
// and what is in doubt was done as a whole, or never will be.
#include <doctest/doctest.h>

#include <atomic>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "server/stores/open_store.h"
#include "server/stores/store_metadata_log.h"
#include "tests/fault/cluster/cut_proxy.h"
#include "tests/integration/support/databases.h"
#include "tests/integration/support/small_disk.h"
#include "tests/integration/support/wait_until.h"
#include "tests/server/metadata/metadata_log_conformance.h"

namespace andyx::server::test {
namespace {

using andyx::test::SmallDisk;
using andyx::test::start_database;
using andyx::test::wait_until;
using andyx::test::fault::CutProxy;
using andyx::test::fault::LinkState;

constexpr const char* kServers[] = {"redis", "postgresql", "mariadb"};
constexpr Position kAtOnce = 2;

std::unique_ptr<MetadataLog> open_log_at(const std::string& url) {
  auto store = open_metadata_store({.url = url, .password_file = {}, .authorities = {}},
                                   "0123456789abcdef0123456789abcdef");
  if (!store) FAIL(store.error().message);
  return open_store_metadata_log(std::move(*store), {.node = 1, .poll_ms = 10});
}

// Appends two entries at a time. One thread.
class Writer {
 public:
  explicit Writer(const std::string& url, std::size_t entry_bytes = 10)
      : log_(open_log_at(url)), blocking_(*log_), entry_bytes_(entry_bytes) {}

  // False: not known to be done. The next call finds out.
  bool append() {
    if (epoch_ == 0 && !begin()) return false;
    const AppendResult result =
        blocking_.append(next_, epoch_, {expected(next_), expected(next_ + 1)});
    in_doubt_ = result.outcome == AppendOutcome::kIndeterminate;
    if (result.outcome == AppendOutcome::kOk)
      next_ += kAtOnce;
    else
      epoch_ = 0;
    return result.outcome == AppendOutcome::kOk;
  }

  Position confirmed() const { return next_; }

  void check_all() {
    for (Position at = 0; at < next_;) {
      const auto some = blocking_.read(at);
      REQUIRE(some);
      REQUIRE_FALSE(some->empty());
      for (const LogEntry& one : *some) REQUIRE(one.bytes == expected(at++));
    }
    CHECK(blocking_.tail() == next_);
  }

 private:
  bool begin() {
    const auto tail = blocking_.tail();
    if (!tail) return false;
    REQUIRE((*tail == next_ || (in_doubt_ && *tail == next_ + kAtOnce)));
    next_ = *tail;
    in_doubt_ = false;
    epoch_ = blocking_.campaign().value_or(0);
    return epoch_ != 0;
  }
  EntryBytes expected(Position at) const {
    EntryBytes bytes = entry(std::to_string(at));
    bytes.resize(entry_bytes_, 'x');
    return bytes;
  }

  const std::unique_ptr<MetadataLog> log_;
  BlockingLog blocking_;
  const std::size_t entry_bytes_;
  Position next_ = 0;
  ControllerEpoch epoch_ = 0;
  bool in_doubt_ = false;
};

TEST_CASE("a request whose answer does not come is done as a whole, or never") {
  constexpr NodeId kHere = andyx::test::fault::kClients, kThere = 2;
  for (const char* name : kServers) {
    CAPTURE(name);
    const auto database = start_database(name);
    const std::uint16_t port = andyx::test::free_port();
    const auto way = CutProxy::start({{.node = kThere,
                                       .listen = {"127.0.0.1", port},
                                       .target = {"127.0.0.1", database->port()},
                                       .foreign = true}});
    REQUIRE(way);
    Writer writer(database->url("127.0.0.1", port));
    REQUIRE(writer.append());
    for (const auto after : {LinkState::Flow::kOpen, LinkState::Flow::kClosed}) {
      (*way)->set(kThere, kHere, {.flow = LinkState::Flow::kHeld});
      CHECK_FALSE(writer.append());
      (*way)->set(kThere, kHere, {.flow = after});
      if (after == LinkState::Flow::kClosed) CHECK_FALSE(writer.append());
      (*way)->heal();
      REQUIRE(wait_until([&] { return writer.append(); }));
    }
    writer.check_all();
  }
}

TEST_CASE("a database that is killed at work comes back with all that it confirmed") {
  for (const char* name : kServers) {
    CAPTURE(name);
    const auto database = start_database(name);
    Writer writer(database->url());
    std::atomic<Position> confirmed = 0;
    std::jthread load([&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        if (writer.append()) confirmed = writer.confirmed();
      }
    });
    for (int kill = 0; kill < 3; ++kill) {
      const Position before = confirmed;
      CHECK(wait_until([&] { return confirmed >= before + 20; }));
      database->kill_now();
      database->start();
    }
    const Position before = confirmed;
    CHECK(wait_until([&] { return confirmed > before; }));
    load.request_stop();
    load.join();
    writer.check_all();
  }
}

TEST_CASE("a database without room refuses, and goes on when it has some") {
  for (const char* name : kServers) {
    CAPTURE(name);
    SmallDisk disk("size=500m");
    if (disk.skips_case()) return;
    const auto database = start_database(name, disk.data_dir());
    Writer writer(database->url(), 65'536);
    REQUIRE(writer.append());
    disk.leave_free(0);
    // Room that it took before lasts for a while.
    for (int i = 0; i < 2'000 && writer.append(); ++i) {
    }
    CHECK_FALSE(writer.append());
    disk.release();
    database->start();  // where it has ended
    REQUIRE(wait_until([&] { return writer.append(); }));
    writer.check_all();
  }
}

}  // namespace
}  // namespace andyx::server::test
