#include "tests/integration/support/raw_connection.h"

#include <doctest/doctest.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <random>
#include <utility>

#include "protocol/batch/batch_builder.h"
#include "protocol/frame/frame_verify.h"

namespace andyx::test {
namespace {

bool wait_for(int fd, short events, Millis deadline) {
  pollfd entry{.fd = fd, .events = events, .revents = 0};
  return poll(&entry, 1, static_cast<int>(std::max<Millis::rep>(deadline.count(), 0))) > 0;
}

Millis left_until(Clock::time_point end) {
  return std::chrono::duration_cast<Millis>(end - Clock::now());
}

std::string text_of(const flatbuffers::String* text) {
  return text == nullptr ? std::string() : text->str();
}

}  // namespace

RawConnection::RawConnection(std::uint16_t port) {
  socket_.set_option(TCP_NODELAY, 1, IPPROTO_TCP);
  REQUIRE_MESSAGE(socket_.connect(port), "connect to port ", port, ": ",
                  std::string(std::strerror(errno)));
}

bool RawConnection::send(ByteSpan bytes, Millis deadline) {
  const auto end = Clock::now() + deadline;
  while (!bytes.empty()) {
    const std::size_t taken = send_some(bytes);
    bytes = bytes.subspan(taken);
    if (closed_) return false;
    if (taken == 0 && !wait_for(socket_.fd(), POLLOUT, left_until(end))) return false;
  }
  return true;
}

std::size_t RawConnection::send_some(ByteSpan bytes) {
  const ssize_t n = ::send(socket_.fd(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  if (n >= 0) return static_cast<std::size_t>(n);
  if (errno != EAGAIN && errno != EINTR) closed_ = true;
  return 0;
}

void RawConnection::end_sending() { shutdown(socket_.fd(), SHUT_WR); }

bool RawConnection::receive_more(Millis deadline) {
  if (closed_ || !wait_for(socket_.fd(), POLLIN, deadline)) return false;
  const std::span<std::uint8_t> room = reader_.receive_buffer();
  const ssize_t n = recv(socket_.fd(), room.data(), room.size(), 0);
  if (n < 0 && errno == EINTR) return true;
  if (n <= 0) {
    closed_ = true;
    return false;
  }
  reader_.received(static_cast<std::size_t>(n));
  return true;
}

std::optional<Received> RawConnection::receive(Millis deadline) {
  const auto end = Clock::now() + deadline;
  do {
    Result<std::optional<SharedBytes>> next = reader_.next();
    REQUIRE_MESSAGE(next.has_value(), "the server sent no frame: ", next.error().message);
    if (*next) {
      Received received{.bytes = std::move(**next), .frame = nullptr};
      const auto frame = frame::verify_frame(received.bytes.span());
      REQUIRE_MESSAGE(frame.has_value(), "the server sent a bad frame: ", frame.error().message);
      received.frame = *frame;
      return received;
    }
  } while (receive_more(left_until(end)));
  return std::nullopt;
}

bool RawConnection::wait_closed(Millis deadline) {
  receive_text(deadline);
  return closed_;
}

std::string RawConnection::receive_text(Millis deadline) {
  const auto end = Clock::now() + deadline;
  std::string text;
  char bytes[4096];
  while (!closed_ && wait_for(socket_.fd(), POLLIN, left_until(end))) {
    const ssize_t n = recv(socket_.fd(), bytes, sizeof bytes, 0);
    if (n == 0 || (n < 0 && errno != EINTR)) closed_ = true;
    if (n > 0) text.append(bytes, static_cast<std::size_t>(n));
  }
  return text;
}

Received RawConnection::exchange(const Bytes& frame, std::uint64_t correlation_id) {
  REQUIRE_MESSAGE(send(frame), "the connection takes no request");
  const auto end = Clock::now() + kGenerous;
  while (std::optional<Received> received = receive(left_until(end))) {
    if (received->frame->correlation_id() == correlation_id) return std::move(*received);
    // A failing connection is told with correlation id 0, where the request could not be read.
    if (received->frame->correlation_id() == 0 && received->as<protocol::ErrorReply>() != nullptr) {
      return std::move(*received);
    }
    if (on_pushed_) on_pushed_(*received);
  }
  FAIL("no answer to request ", correlation_id,
       std::string(closed_ ? ": the connection was closed" : ""));
  return {};
}

void RawConnection::hello() {
  const Received answer = request<protocol::Hello>([](Builder& builder) {
    return protocol::CreateHelloDirect(builder, frame::kProtocolVersion, frame::kProtocolVersion,
                                       "raw-test", "0");
  });
  REQUIRE(answer.as<protocol::HelloReply>() != nullptr);
  REQUIRE(answer.as<protocol::HelloReply>()->version() == frame::kProtocolVersion);
}

TopicId RawConnection::create_topic(std::string_view topic, std::uint32_t partitions) {
  const std::string path = "default/default/default/" + std::string(topic);
  const Received answer = request<protocol::TopicCreate>([&](Builder& builder) {
    return protocol::CreateTopicCreateDirect(builder, path.c_str(), partitions);
  });
  const auto* reply = answer.as<protocol::TopicReply>();
  REQUIRE_MESSAGE(reply != nullptr, "topic create is not answered by a TopicReply");
  REQUIRE(reply->topics() != nullptr);
  REQUIRE(reply->topics()->size() == 1);
  return reply->topics()->Get(0)->topic_id();
}

Received RawConnection::produce(Partition partition, ByteSpan batch) {
  return request<protocol::Produce>([&](Builder& builder) {
    const auto bytes = builder.CreateVector(batch.data(), batch.size());
    return protocol::CreateProduce(builder, partition.topic_id, partition.index, 0,
                                   protocol::Acks::main, bytes);
  });
}

Offset RawConnection::produce_text(Partition partition, std::string_view payload) {
  const Received answer = produce(partition, text_batch(payload));
  const auto* reply = answer.as<protocol::ProduceReply>();
  REQUIRE_MESSAGE(reply != nullptr, "a good batch was refused");
  return reply->base_offset();
}

Offset RawConnection::committed_offset(Partition partition) {
  const Received answer = request<protocol::LookupOffset>([&](Builder& builder) {
    const protocol::Start latest(protocol::StartKind::latest, 0);
    return protocol::CreateLookupOffset(builder, partition.topic_id, partition.index, &latest);
  });
  const auto* reply = answer.as<protocol::LookupOffsetReply>();
  REQUIRE(reply != nullptr);
  return reply->committed_offset();
}

void RawConnection::ping() {
  const Received answer =
      request<protocol::Ping>([](Builder& builder) { return protocol::CreatePing(builder); });
  REQUIRE(answer.as<protocol::Pong>() != nullptr);
}

void require_error(const Received& answer, ErrorCode code) {
  const auto* error = answer.as<protocol::ErrorReply>();
  REQUIRE_MESSAGE(error != nullptr, "expected the error ", error_info(code).name);
  const ErrorInfo& info = error_info(code);
  INFO("message: ", text_of(error->message()));
  REQUIRE(text_of(error->name()) == info.name);
  CHECK(error->code() == static_cast<std::uint16_t>(code));
  CHECK(!text_of(error->remedy()).empty());
  CHECK(!text_of(error->message()).empty());
  // A full disk is worth waiting for only where another copy may take over.
  if (code != ErrorCode::kDiskFull) CHECK(error->retriable() == info.retriable);
  CHECK(static_cast<std::uint8_t>(error->stored()) == static_cast<std::uint8_t>(info.stored));
}

void require_refused(RawConnection& connection, std::vector<ErrorCode> codes) {
  const std::optional<Received> answer = connection.receive();
  REQUIRE_MESSAGE(answer.has_value(), "no error frame before the connection ",
                  connection.closed() ? "closed" : "deadline");
  const auto* error = answer->as<protocol::ErrorReply>();
  REQUIRE(error != nullptr);
  const auto code = static_cast<ErrorCode>(error->code());
  INFO("answered: ", text_of(error->name()), ": ", text_of(error->message()));
  REQUIRE(std::ranges::find(codes, code) != codes.end());
  require_error(*answer, code);
  CHECK_MESSAGE(connection.wait_closed(), "the connection stays open after the error");
}

Bytes text_batch(std::string_view payload) {
  batch::BatchBuilder builder;
  REQUIRE(builder.add({.key = std::nullopt, .payload = payload, .headers = {}}).has_value());
  const SharedBytes built = builder.build({});
  return {built.data(), built.data() + built.size()};
}

Bytes incompressible_batch(std::size_t payload_bytes) {
  std::mt19937_64 random(payload_bytes);
  std::string payload(payload_bytes, '\0');
  for (char& byte : payload) byte = static_cast<char>(random());
  return text_batch(payload);
}

RawConnection greeted_connection(std::uint16_t port) {
  RawConnection connection(port);
  connection.hello();
  return connection;
}

}  // namespace andyx::test
