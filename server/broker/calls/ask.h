// Sends a call (call_type.h) to a node, to several nodes, to a main or to the controller. If the
// target is this node, the call is served without the network.
//
// Thread: any event loop (`here`). `done` is called exactly once on that loop, possibly before the
// function returns, unless the node stops first.
#pragma once

#include <cassert>
#include <concepts>
#include <cstddef>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "server/broker/calls/pending_call.h"

namespace andyx::server {

template <typename Call>
class TypedCall final : public PendingCall {
 public:
  using Request = typename Call::Request;
  using Response = typename Call::Response;

  static void ask(CoreLoop& here, const Call& call, const CallTarget& target, Request request,
                  Done<Response> done) {
    PendingCall* const created = new TypedCall(here, call, std::move(request), std::move(done));
    start(std::unique_ptr<PendingCall>(created), target);
  }

 private:
  TypedCall(CoreLoop& here, const Call& call, Request request, Done<Response> done)
      : PendingCall(here, call.rules),
        call_(call),
        request_(std::move(request)),
        done_(std::move(done)) {}

  void serve(CoreLoop& here, LocalOutcome outcome) override {
    call_.serve(here, request_,
                [this, local = std::move(outcome)](Result<Response> response) mutable {
                  local.send(keep(std::move(response)));
                });
  }
  frame::Body write(flatbuffers::FlatBufferBuilder& builder) const override {
    return call_.write(builder, request_);
  }
  Status read(const protocol::Frame& frame) override {
    return call_.read == nullptr ? Status{} : keep(call_.read(frame, request_));
  }
  void finish(Status status) override {
    if (!status) return done_(std::unexpected(std::move(status.error())));
    done_(std::move(response_));
  }
  Status keep(Result<Response> response) {
    if (!response) return std::unexpected(std::move(response.error()));
    response_ = std::move(response);
    return {};
  }

  const Call call_;
  const Request request_;
  Result<Response> response_;
  Done<Response> done_;
};

// Node 0 stands for the main of a partition that has none, and fails with kNotMain.
template <typename Call>
void ask_node(CoreLoop& here, const Call& call, NodeId node, typename Call::Request request,
              Done<typename Call::Response> done) {
  TypedCall<Call>::ask(here, call, {.node = node}, std::move(request), std::move(done));
}

// If the partition is unknown or has no main, this node serves the call, and so supplies the error.
template <typename Call>
void ask_main(CoreLoop& here, const Call& call, TopicId topic, std::uint32_t partition,
              typename Call::Request request, Done<typename Call::Response> done) {
  TypedCall<Call>::ask(here, call,
                       {.kind = CallTarget::Kind::kMain, .topic = topic, .partition = partition},
                       std::move(request), std::move(done));
}

// Does the same for a partition of the group topic, which may not exist yet.
template <typename Call>
void ask_coordinator(CoreLoop& here, const Call& call, std::uint32_t partition,
                     typename Call::Request request, Done<typename Call::Response> done) {
  TypedCall<Call>::ask(here, call, {.kind = CallTarget::Kind::kCoordinator, .partition = partition},
                       std::move(request), std::move(done));
}

// Fails with kNoController if this node knows of none.
template <typename Call>
void ask_controller(CoreLoop& here, const Call& call, typename Call::Request request,
                    Done<typename Call::Response> done) {
  TypedCall<Call>::ask(here, call, {.kind = CallTarget::Kind::kController}, std::move(request),
                       std::move(done));
}

// Has an entry for every node that was asked: its response, or why there is none.
template <typename Response>
using Responses = std::map<NodeId, Result<Response>>;
template <typename Response>
using EachDone = std::move_only_function<void(Responses<Response>)>;

// Collects the responses of ask_each().
template <typename Response>
class ResponseCollector {
 public:
  ResponseCollector(std::size_t expected, EachDone<Response> done)
      : expected_(expected), done_(std::move(done)) {
    if (expected_ == 0) done_({});
  }

  static Done<Response> expect(std::shared_ptr<ResponseCollector> collector, NodeId node) {
    return [all = std::move(collector), node](Result<Response> response) {
      assert(!all->responses_.contains(node));
      all->responses_.emplace(node, std::move(response));
      if (all->responses_.size() == all->expected_) all->done_(std::move(all->responses_));
    };
  }

 private:
  const std::size_t expected_;
  EachDone<Response> done_;
  Responses<Response> responses_;
};

// Asks distinct nodes concurrently. `request` is a request, or a function that returns the one for
// a node.
template <typename Call, typename RequestOrFunction = typename Call::Request>
void ask_each(CoreLoop& here, Call call, const std::vector<NodeId>& nodes,
              const RequestOrFunction& request, EachDone<typename Call::Response> done) {
  using Collector = ResponseCollector<typename Call::Response>;
  call.rules.names_node = false;
  const auto all = std::make_shared<Collector>(nodes.size(), std::move(done));
  for (const NodeId node : nodes) {
    if constexpr (std::invocable<RequestOrFunction, NodeId>)
      ask_node(here, call, node, request(node), Collector::expect(all, node));
    else
      ask_node(here, call, node, request, Collector::expect(all, node));
  }
}

}  // namespace andyx::server
