// Waits until nodes that may still take themselves for mains have heard that they are none any
// more. One question to a node for all partitions at a time. Silence proves nothing, so this only
// reduces the loss of writes with acks `main`. See main_proofs.h for responses that need a main.
//
// Thread: the loop's.
#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/net/loop.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

class CoreLoop;

class FormerMains {
 public:
  explicit FormerMains(CoreLoop& loop) : loop_(loop) {}

  // `done`, never from within this call: the node has applied the metadata up to `version`, or does
  // not answer within a second.
  void when_deposed(NodeId node, Position version, net::Task done);

 private:
  using Key = std::pair<NodeId, Position>;

  CoreLoop& loop_;
  std::map<Key, std::vector<net::Task>> waiting_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace andyx::server
