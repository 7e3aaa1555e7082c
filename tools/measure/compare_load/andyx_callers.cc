#include "tools/measure/compare_load/andyx_callers.h"

#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "frame_generated.h"
#include "protocol/batch/batch_builder.h"
#include "protocol/frame/frame_verify.h"
#include "protocol/frame/protocol_version.h"
#include "protocol/link/frame_connection.h"

namespace andyx::compare {
namespace {

constexpr std::uint32_t kSilenceMs = 60'000;

// The state that the callers of one run share.
struct CallerRun {
  net::Loop& loop;
  TopicId topic;
  SharedBytes batch;
  const PublishOptions& options;
  Deadline deadline{options.seconds};
  frame::FrameWriter writer{};
  Published published{};
  std::uint64_t sent = 0;
  std::uint32_t finished = 0;  // callers
  std::optional<Error> error{};

  void fail(const Error& reason) {
    if (!error && finished < options.connections) error = reason;
    loop.stop();
  }
};

class Caller final : private link::FrameHandler {
 public:
  Caller(CallerRun& run, std::uint16_t port)
      : run_(run),
        connecting_(net::connect(run.loop, {"127.0.0.1", port}, kSilenceMs,
                                 [this](auto made) { connected(std::move(made)); })) {}

 private:
  void connected(Result<std::unique_ptr<net::Connection>> made) {
    if (!made) return run_.fail(made.error());
    connection_.emplace(std::move(*made), static_cast<FrameHandler&>(*this));
    connection_->send(run_.writer.write(1, [](flatbuffers::FlatBufferBuilder& builder) {
      return frame::Body{
          static_cast<std::uint8_t>(protocol::Body::Hello),
          protocol::CreateHello(builder, frame::kProtocolVersion, frame::kProtocolVersion).Union()};
    }));
  }

  void on_frame(link::FrameConnection&, SharedBytes bytes) override {
    const auto root = frame::verify_frame(bytes.span());
    if (!root) return run_.fail(root.error());
    if (const auto* rejected = (*root)->body_as_ErrorReply())
      return run_.fail({ErrorCode::kInternal, flatbuffers::GetString(rejected->message())});
    const std::uint64_t now_ns = net::monotonic_ns();
    if ((*root)->body_type() == protocol::Body::ProduceReply) {
      ++run_.published.messages;
      run_.published.latency.add(now_ns - sent_ns_);
    } else if ((*root)->body_type() != protocol::Body::HelloReply) {
      return;
    }
    if (run_.sent < run_.options.messages && !run_.deadline.over(now_ns)) return send(now_ns);
    if (++run_.finished == run_.options.connections) run_.loop.stop();
  }

  void send(std::uint64_t now_ns) {
    sent_ns_ = now_ns;
    connection_->send(run_.writer.write_with_payload(
        ++run_.sent, {run_.batch}, [this](flatbuffers::FlatBufferBuilder& builder, auto batch) {
          return frame::Body{
              static_cast<std::uint8_t>(protocol::Body::Produce),
              protocol::CreateProduce(builder, run_.topic, 0, 0, protocol::Acks::quorum, batch)
                  .Union()};
        }));
  }

  void on_read_end(link::FrameConnection&) override {}
  void on_writable(link::FrameConnection&) override {}
  void on_closed(link::FrameConnection&, const Error& reason) override { run_.fail(reason); }

  CallerRun& run_;
  std::optional<link::FrameConnection> connection_;
  std::unique_ptr<net::Connecting> connecting_;
  std::uint64_t sent_ns_ = 0;
};

}  // namespace

Result<Published> call_andyx(std::uint16_t port, TopicId topic, const PublishOptions& options) {
  const std::string payload(options.message_bytes, 'x');
  batch::BatchBuilder builder;
  const Status added =
      builder.add({.key = {}, .payload = payload, .headers = {}, .time_us = net::wall_time_us()});
  if (!added) return std::unexpected(added.error());
  const auto loop = net::Loop::create();
  if (!loop) return std::unexpected(loop.error());

  const std::uint64_t begin_ns = net::monotonic_ns();
  CallerRun run{.loop = **loop, .topic = topic, .batch = builder.build({}), .options = options};
  std::deque<Caller> callers;
  for (std::uint32_t i = 0; i < options.connections; ++i) callers.emplace_back(run, port);
  const auto watchdog = run.loop.timer();
  watchdog->start(kSilenceMs, kSilenceMs, [&run, seen = std::uint64_t{0}]() mutable {
    if (std::exchange(seen, run.published.messages) == run.published.messages)
      run.fail({ErrorCode::kTimedOut, "the server stopped acknowledging messages"});
  });
  run.loop.run();
  if (run.error) return std::unexpected(*run.error);
  run.published.elapsed_s = static_cast<double>(net::monotonic_ns() - begin_ns) / 1e9;
  return std::move(run.published);
}

}  // namespace andyx::compare
