// A node with a small memory-limit, and many clients that are each within their own limits.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "protocol/base/limits.h"
#include "tests/integration/support/curl.h"
#include "tests/integration/support/environment.h"
#include "tests/integration/support/raw_connection.h"
#include "tests/integration/support/raw_consumer.h"

namespace andyx::test::memory_test {
namespace {

using limits::kMiB;

constexpr std::size_t kLimitBytes = 200 * kMiB;
const std::string kTopic = "default/default/default/t";

enum class Route : std::uint8_t { kDirect, kProxy };

struct SmallNode {
  const std::string http = "127.0.0.1:" + std::to_string(free_port());
  ServerProcess server{{.flags = {"--cores", "2", "--http-listen", http},
                        .environment = {"ANDYX_MEMORY_LIMIT=" + std::to_string(kLimitBytes)},
                        .data_dir = {}}};
  RawConnection::Partition partition;
  Route route = Route::kDirect;

  SmallNode() {
    server.start();
    partition.topic_id = connect().create_topic("t");
  }

  RawConnection connect() const {
    RawConnection connection(server.port());
    const Received answer = connection.request<protocol::Hello>([this](Builder& builder) {
      protocol::HelloBuilder hello(builder);
      hello.add_max_version(frame::kProtocolVersion);
      hello.add_front_door(route == Route::kProxy);
      return hello.Finish();
    });
    REQUIRE(answer.as<protocol::HelloReply>() != nullptr);
    return connection;
  }

  Bytes produce_frame(std::size_t payload_bytes) const {
    const Bytes batch = incompressible_batch(payload_bytes);
    return make_frame<protocol::Produce>(9, [&](Builder& builder) {
      const auto bytes = builder.CreateVector(batch);
      return protocol::CreateProduce(builder, partition.topic_id, 0, 0, protocol::Acks::main,
                                     bytes);
    });
  }

  void store_megabytes(int count) const {
    RawConnection producer = connect();
    const Bytes frame = produce_frame(kMiB);
    for (int i = 0; i < count; ++i)
      REQUIRE(producer.exchange(frame, 9).as<protocol::ProduceReply>() != nullptr);
  }

  double metric(const std::string& series) const {
    const std::string text = ask_url("http://" + http + "/metrics").body;
    const std::size_t at = text.find('\n' + series + ' ');
    return at == std::string::npos ? -1 : std::stod(text.substr(at + series.size() + 2));
  }

  void check_peak_memory() {
    const std::string status =
        read_file("/proc/" + std::to_string(server.process().pid()) + "/status");
    const std::size_t peak_bytes = std::stoul(status.substr(status.find("VmHWM:") + 6)) * 1'024;
    MESSAGE("peak resident memory: ", peak_bytes / kMiB, " MiB");
    if (can_check_resource_use()) CHECK(peak_bytes < kLimitBytes / 4 * 5);
  }

  // Call it after the clients have disconnected.
  void check_nothing_leaked() const {
    for (const std::string kind : {"requests", "responses", "proxied", "reads"}) {
      CAPTURE(kind);
      CHECK(wait_until(
          [&] { return metric("andyx_memory_used_bytes{kind=\"" + kind + "\"}") == 0; }));
    }
  }
};

// Sends bytes as far as the server accepts them, and keeps what the server says.
struct Sender {
  RawConnection connection;
  std::size_t sent_bytes = 0;
  int acknowledged = 0, slowed = 0;
  ErrorCode error = ErrorCode::kOk;

  void step(ByteSpan bytes, std::size_t times) {
    if (sent_bytes < bytes.size() * times && !connection.closed())
      sent_bytes += connection.send_some(bytes.subspan(sent_bytes % bytes.size()));
    while (const auto received = connection.receive(Millis(0))) {
      if (received->as<protocol::ProduceReply>() != nullptr) ++acknowledged;
      if (const auto* pong = received->as<protocol::Pong>(); pong && pong->slowed_by()) ++slowed;
      if (const auto* reply = received->as<protocol::ErrorReply>())
        error = static_cast<ErrorCode>(reply->code());
    }
  }
};

std::vector<Sender> senders_of(const SmallNode& node, int count) {
  std::vector<Sender> senders;
  senders.reserve(count);
  for (int i = 0; i < count; ++i) senders.push_back({node.connect()});
  return senders;
}

TEST_CASE_FIXTURE(
    SmallNode, "half-sent messages are bounded, and their senders are told why they wait or go") {
  const Bytes frame = produce_frame(8'000'000), polite_frame = produce_frame(kMiB);
  std::vector<Sender> stalled = senders_of(*this, 50);
  const auto any = [&](auto has) { return std::ranges::any_of(stalled, has); };
  const auto push = [&] {
    for (Sender& sender : stalled) sender.step(ByteSpan(frame).first(frame.size() - 100), 1);
  };
  CHECK(wait_until([&] {
    push();
    return any([](const Sender& sender) { return sender.error == ErrorCode::kOverloaded; });
  }));
  CHECK(any([](const Sender& sender) { return sender.slowed > 0; }));
  CHECK(metric("andyx_overloaded") == 1);
  CHECK(metric("andyx_memory_disconnects_total") > 0);
  CHECK(server.log().contains("overloaded"));

  Sender polite{connect()};
  CHECK(wait_until([&] {
    push();
    polite.step(polite_frame, 10);
    return polite.acknowledged == 10;
  }));
  // The polite client did not have to wait until all the others had been disconnected.
  CHECK(any([](const Sender& sender) { return sender.error == ErrorCode::kOk; }));
  check_peak_memory();
}

TEST_CASE_FIXTURE(
    SmallNode,
    "producers that together exceed the limit are all served, and none is disconnected") {
  SUBCASE("directly") {}
  SUBCASE("through the proxy") { route = Route::kProxy; }
  const Bytes frame = produce_frame(6'000'000);
  std::vector<Sender> senders = senders_of(*this, 50);
  // Each sends the start of its message first, so that all are half received at the same time.
  for (Sender& sender : senders) sender.step(ByteSpan(frame).first(100'000), 1);
  CHECK(wait_until(
      [&] {
        for (Sender& sender : senders) sender.step(frame, 1);
        return std::ranges::all_of(senders, [](const Sender& sender) {
          return sender.acknowledged == 1 || sender.connection.closed();
        });
      },
      4 * kGenerous));
  CHECK(connect().committed_offset(partition) == senders.size());
  CHECK(metric("andyx_memory_disconnects_total") == 0);
  check_peak_memory();
  senders.clear();
  check_nothing_leaked();
}

TEST_CASE_FIXTURE(
    SmallNode, "consumers that stop reading are disconnected, and one that reads gets everything") {
  constexpr int kMessages = 60;
  SUBCASE("directly") {}
  SUBCASE("through the proxy") { route = Route::kProxy; }
  store_megabytes(kMessages);
  {
    std::vector<RawConnection> stalled;
    for (int i = 0; i < 50; ++i) {
      stalled.push_back(connect());
      REQUIRE(RawConsumer(stalled.back(), kTopic, "stalled" + std::to_string(i)).attached());
    }
    RawConnection connection = connect();
    RawConsumer polite(connection, kTopic, "polite");
    CHECK(polite.wait_count(kMessages));
    CHECK(wait_until([&] { return metric("andyx_memory_disconnects_total") > 0; }));
    store_megabytes(1);
    check_peak_memory();
  }
  check_nothing_leaked();
}

TEST_CASE_FIXTURE(SmallNode,
                  "responses that nobody reads are bounded, and the node still stops cleanly") {
  store_megabytes(60);
  std::vector<RawConnection> stalled;
  for (int i = 0; i < 30; ++i) {
    stalled.push_back(connect());
    for (Offset offset = 0; offset < 30; ++offset) {
      REQUIRE(stalled.back().send(make_frame<protocol::Read>(100 + offset, [&](Builder& builder) {
        return protocol::CreateRead(builder, partition.topic_id, 0, 0, offset, kMiB);
      })));
    }
  }
  CHECK(wait_until([&] { return metric("andyx_memory_disconnects_total") > 0; }));
  CHECK(metric("andyx_back_pressure_waits_total{queue=\"send\"}") > 0);
  store_megabytes(1);
  check_peak_memory();
  CHECK(server.terminate() == 0);
}

}  // namespace
}  // namespace andyx::test::memory_test
