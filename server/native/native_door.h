// The way in of the native protocol on one loop.
//
// Thread: the loop's, but for answer(). Answers and pushed frames find their connection here, by
// its id, from whatever loop they come.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <unordered_set>
#include <vector>

#include "protocol/frame/frame_writer.h"
#include "server/api/listening_door.h"
#include "server/native/client_connection.h"

namespace andyx::server {

class NativeDoor final : public ListeningDoor<ClientConnection> {
 public:
  // One for each loop of the node, in their order, owned by them. Before the loops run.
  static std::vector<NativeDoor*> open(Node& node);

  // A connection of this loop goes on at `owner`.
  void give_away(std::uint64_t id, const CoreLoop& owner, MovingConnection moving);
  // Looked at again at the next short tick.
  void add_throttled(std::uint64_t id) { throttled_.insert(id); }

  // Any thread: the answer to a request of one of its connections.
  void answer(std::uint64_t connection, std::optional<frame::OutFrame> frame, Charge charge);

  void short_tick() override;
  void every_second() override { check_idle(); }

 private:
  using Doors = std::vector<NativeDoor*>;

  // Only the hello shows whether a connection is from another node.
  static constexpr std::size_t kMaxHellosWhenFull = 16;

  explicit NativeDoor(CoreLoop& loop) : ListeningDoor(loop) { max_reserve_ = kMaxHellosWhenFull; }
  std::unique_ptr<ClientConnection> make(std::uint64_t id,
                                         std::unique_ptr<net::Connection> connection) override {
    return std::make_unique<ClientConnection>(*this, id, std::move(connection));
  }
  void take_over(MovingConnection moving);
  void take_inside(net::LooseConnection end, const Speaker& speaker);

  std::shared_ptr<const Doors> all_;  // of the node
  std::unordered_set<std::uint64_t> throttled_;
};

}  // namespace andyx::server
