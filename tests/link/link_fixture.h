// A recording handler of frames, and a connected pair of frame connections.
#pragma once

#include <functional>
#include <memory>
#include <random>

#include "protocol/link/frame_connection.h"
#include "tests/net/net_fixture.h"

namespace andyx::link {

using net::connect;
using net::Connecting;
using net::listen;
using net::Listener;
using net::LoopThread;
using net::Slot;

// One end of a connection; owned and used on its loop, the slots from anywhere.
struct End : FrameHandler {
  std::unique_ptr<FrameConnection> connection;
  std::function<void(SharedBytes)> frame = [](SharedBytes) {};
  std::function<void()> read_end = [] {};
  std::function<void()> writable = [] {};
  std::function<void(const Error&)> stream_error = [](const Error&) {};
  std::function<bool()> peer_ended = [] { return false; };
  std::function<void()> closing = [] {};
  int closed_calls = 0;
  Slot<Error> closed;

  void own(std::unique_ptr<net::Connection> made) {
    connection = std::make_unique<FrameConnection>(std::move(made), *this);
  }
  void on_frame(FrameConnection&, SharedBytes bytes) override { frame(std::move(bytes)); }
  void on_read_end(FrameConnection&) override { read_end(); }
  void on_writable(FrameConnection&) override { writable(); }
  void on_stream_error(FrameConnection&, const Error& error) override { stream_error(error); }
  bool on_peer_ended(FrameConnection&) override { return peer_ended(); }
  void on_closed(FrameConnection&, const Error& reason) override {
    const Error copy = reason;
    ++closed_calls;
    closing();
    closed.put(copy);
  }
};

// Length prefix, number, then bytes that follow from the number: `size` in all, a multiple of 8.
inline frame::OutFrame numbered_frame(std::uint64_t number, std::size_t size) {
  REQUIRE(size >= 16);
  auto bytes = SharedBytes::allocate(size);
  const auto length = static_cast<std::uint32_t>(size - 4);
  std::memset(bytes.mutable_data(), static_cast<int>(number % 251), size);
  std::memcpy(bytes.mutable_data(), &length, sizeof length);
  std::memcpy(bytes.mutable_data() + 8, &number, sizeof number);
  return {.head = std::move(bytes), .payload = {}};
}

inline std::uint64_t number_of(const SharedBytes& frame) {
  std::uint64_t number;
  std::memcpy(&number, frame.data() + 8, sizeof number);
  return number;
}

inline bool is_intact(const SharedBytes& frame) {
  const auto filling = static_cast<std::uint8_t>(number_of(frame) % 251);
  for (std::size_t i = 16; i < frame.size(); ++i) {
    if (frame.data()[i] != filling) return false;
  }
  return true;
}

using Pair = net::ConnectedEnds<End>;

}  // namespace andyx::link
