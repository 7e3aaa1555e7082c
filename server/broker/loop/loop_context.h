// What most code needs of an event loop. Depend on this instead of CoreLoop, unless you use
// partitions or sessions.
//
// Thread: the loop's, except for node(), net_loop() and run_or_post(). It lives as long as the
// node.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "protocol/base/ids.h"
#include "protocol/net/loop.h"
#include "server/runtime/deadlines.h"

namespace andyx::server {

class CoreLoop;
class NodeLinks;
struct Image;
struct Node;

class LoopContext {
 public:
  virtual Node& node() const = 0;
  virtual NodeId node_id() const = 0;
  virtual const Image& image() const = 0;
  virtual net::Loop& net_loop() = 0;
  virtual Deadlines& deadlines() = 0;
  // Returns the connections to the other nodes, or null if there are none.
  virtual NodeLinks* links() = 0;
  // Returns the whole loop, for the code that serves a call.
  virtual CoreLoop& core_loop() = 0;

  // Runs `work` immediately on the loop's thread, and through its mailbox from any other.
  template <typename Work>
  void run_or_post(Work work) {
    if (net_loop().on_loop_thread())
      work();
    else
      net_loop().post(std::move(work));
  }

  // Runs `work` at the first short tick after the delay, unless the loop stops first.
  void run_later(std::uint64_t delay_ms, std::function<void()> work) {
    deadlines().add(net_loop().now_ms() + delay_ms, alive_, std::move(work));
  }

 protected:
  ~LoopContext() = default;

 private:
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace andyx::server
