// The connections whose ups and downs a producer or consumer is told. The client's thread only.
#pragma once

#include <algorithm>
#include <utility>
#include <vector>

#include "clients/cpp/src/node_link.h"

namespace andyx::client {

class WatchedLinks {
 public:
  explicit WatchedLinks(LinkUser& user) : user_(user) {}

  void add(NodeLink& link) {  // connects, where it is not; idempotent
    if (std::ranges::find(links_, &link) == links_.end()) links_.push_back(&link);
    link.add_user(&user_);
  }
  template <typename IsUsed>  // is_used(const NodeLink*) -> bool
  void drop_unused(IsUsed is_used) {
    std::erase_if(links_, [&](NodeLink* link) {
      if (is_used(link)) return false;
      link->remove_user(&user_);
      return true;
    });
  }
  void clear() {
    for (NodeLink* link : std::exchange(links_, {})) link->remove_user(&user_);
  }
  const std::vector<NodeLink*>& all() const { return links_; }

 private:
  LinkUser& user_;
  std::vector<NodeLink*> links_;
};

}  // namespace andyx::client
