#include "server/native/native_door.h"

#include <atomic>
#include <utility>

#include "server/base/log.h"
#include "server/broker/assembly/broker_loop.h"
#include "server/native/requests.h"

namespace andyx::server {

std::vector<NativeDoor*> NativeDoor::open(Node& node) {
  Doors doors;
  for (auto& loop : node.loops) {
    std::unique_ptr<NativeDoor> door(new NativeDoor(*loop));
    doors.push_back(door.get());
    broker_of(*loop).add_door(std::move(door));
  }
  const auto all = std::make_shared<const Doors>(doors);
  for (NativeDoor* door : doors) door->all_ = all;
  node.request_name = [](std::uint8_t body) {
    const RequestKind* kind = find_request(static_cast<protocol::Body>(body));
    return kind == nullptr ? std::string_view("?") : kind->name;
  };
  node.take_inside = [all, next = std::make_shared<std::atomic<std::size_t>>(0)](
                         net::LooseConnection end, const Speaker& speaker) {
    NativeDoor* const door = all->at(next->fetch_add(1) % all->size());
    door->loop_.net_loop().post([door, end = std::move(end), speaker]() mutable {
      door->take_inside(std::move(end), speaker);
    });
  };
  return doors;
}

void NativeDoor::take_inside(net::LooseConnection end, const Speaker& speaker) {
  if (closed_) return;
  auto connection = net::take_over(loop_.net_loop(), std::move(end));
  if (!connection) return;
  take_inner(std::move(*connection), speaker).access_changed();  // it may have been deleted since
}

void NativeDoor::give_away(std::uint64_t id, const CoreLoop& owner, MovingConnection moving) {
  connections_.erase(id);
  NativeDoor* const there = all_->at(owner.index());
  auto shared = std::make_shared<MovingConnection>(std::move(moving));
  there->loop_.net_loop().post([there, shared] { there->take_over(std::move(*shared)); });
}

void NativeDoor::take_over(MovingConnection moving) {
  auto connection = net::take_over(loop_.net_loop(), std::move(moving.socket));
  if (closed_ || loop_.node().hold.suspended() ||
      !connection) {  // it ends here, as those of the loop did
    loop_.node().connections.fetch_sub(1, std::memory_order_relaxed);
    return;
  }
  auto& placed = add(std::move(*connection));
  log::debug(moving.node_id == 0
                 ? "connection moved to the event loop of the partition that it produces to"
                 : "connection moved to the event loop of the partitions that it replicates",
             {{"peer", placed.session().peer()}, {"loop", loop_.index()}});
  placed.arrived(std::move(moving));
}

void NativeDoor::answer(std::uint64_t connection, std::optional<frame::OutFrame> frame,
                        Charge charge) {
  const bool large = frame && frame->size_bytes() > ConnectionMemory::kSmallRequestBytes;
  MemoryCharge in_transit =
      loop_.node().memory.charge(MemoryKind::kResponses, large ? frame->size_bytes() : 0);
  loop_.run_or_post([this, connection, frame = std::move(frame), charge,
                     in_transit = std::move(in_transit)]() mutable {
    in_transit.resize(0);
    if (auto* found = find(connection)) found->answer(std::move(frame), charge);
  });
}

void NativeDoor::short_tick() {
  for (const auto id : std::exchange(throttled_, {})) {
    if (auto* connection = find(id)) connection->try_resume();
  }
}

}  // namespace andyx::server
