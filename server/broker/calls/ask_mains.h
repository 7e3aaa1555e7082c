// Sends a call to all mains of a topic. Each gets a copy of the request, in which `version` is the
// position of the calling loop's metadata, and `partitions`, if it exists, lists that main's share.
//
// Thread: as in ask.h.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "server/broker/calls/ask.h"
#include "server/broker/loop/mains.h"

namespace andyx::server {

template <typename Request>
Request request_for_share(Request request, const MainShare& share, Position version) {
  if constexpr (requires { request.partitions; }) request.partitions = share.partitions;
  request.version = version;
  return request;
}

// Asks each main once. The entry for node 0 stands for the partitions without a main.
template <typename Call>
void ask_each_main(CoreLoop& here, const Call& call, const Topic& topic,
                   const typename Call::Request& request, EachDone<typename Call::Response> done) {
  const std::vector<MainShare> shares = shares_of_mains(topic);
  std::vector<NodeId> mains(shares.size());
  std::ranges::transform(shares, mains.begin(), &MainShare::node);
  const auto request_for = [&](NodeId main) {
    return request_for_share(request, *std::ranges::find(shares, main, &MainShare::node),
                             here.image().position);
  };
  ask_each(here, call, mains, request_for, std::move(done));
}

struct MainsTarget {
  TopicId topic = 0;
  std::uint32_t from = 0, to = kAllPartitions;  // indexes of partitions
  // If false, all mains must succeed in one round. Otherwise, each partition must succeed once.
  bool once = true;
  std::uint32_t within_ms = limits::kMainsAnswerMs;
};

// Implements ask_mains().
using AskShare = std::function<void(const MainShare&, Position version, StatusDone)>;
void repeat_on_mains(CoreLoop& here, const MainsTarget& target, AskShare ask, StatusDone done);

// Repeats the call across failovers until all mains have succeeded. The error is an unknown
// outcome, the first one that is final, kUnknownTopic, or kTimedOut with the last cause.
template <typename Request>
void ask_mains(CoreLoop& here, const CallType<Request, void>& call, const MainsTarget& target,
               const Request& request, StatusDone done) {
  const auto ask = [&here, call, request](const MainShare& share, Position version,
                                          StatusDone responded) {
    ask_node(here, call, share.node, request_for_share(request, share, version),
             std::move(responded));
  };
  repeat_on_mains(here, target, ask, std::move(done));
}

}  // namespace andyx::server
