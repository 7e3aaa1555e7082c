// The nodes as a client sees them: which server to ask, where the mains are, requests that survive
// reconnects and go on to the node that answers them. The client's thread only; lives as long as
// the client.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "clients/cpp/src/cluster_check.h"
#include "clients/cpp/src/node_link.h"
#include "protocol/base/ids.h"
#include "protocol/batch/partitioner.h"

namespace andyx::client {

struct PartitionMain {
  NodeId main = 0;
  MainEpoch epoch = 0;
  std::uint32_t version = 0;  // of the partition's record
};

struct TopicMetadata {
  TopicId topic_id = 0;
  std::vector<PartitionMain> partitions;
  std::uint64_t max_message_bytes = 0;  // 0: not known
  std::int64_t dedup_window_ms = -1;    // 0: message ids are ignored; -1: not known
  batch::Partitioner partitioner = batch::Partitioner::kXxh3;
  bool key_index = false;
};

struct ClusterOptions {
  std::vector<net::Address> servers;
  LinkOptions link;
  std::uint32_t connect_timeout_ms = 5'000;
  std::uint32_t request_timeout_ms = 30'000;
  std::function<void(const Warning&)> on_warning{};
};

class Cluster final : private LinkUser {
 public:
  using OnReady = std::move_only_function<void(Status)>;
  using OnTopic = std::move_only_function<void(Result<TopicMetadata>)>;

  Cluster(net::Loop& loop, ClusterOptions options);
  ~Cluster();

  // Tries the servers until one completes the handshake. Unless a cluster id is configured, it then
  // checks that the other servers belong to the same cluster. Calls `done` once.
  void start(OnReady done);

  enum class Repeat { kNo, kYes };  // kNo: not sent again once it may have been received
  // Asks `node`, or any with 0; goes on to the node that kNotMain names, or to any when the one
  // that was asked is gone. `done` once, after request_timeout_ms at most.
  void call(NodeId node, Fill fill, Repeat repeat, OnReply done, std::uint32_t extra_ms = 0);
  void topic(const std::string& path, bool for_produce, OnTopic done);
  // Once more, because something has changed: one request for all who ask meanwhile, with a
  // back-off between one and the next.
  void refresh(const std::string& path, OnTopic done);
  // What is asked of any node next goes to another one than before, and rather not to this: it does
  // not do what it should, and nodes hear of changes at different times.
  void doubt(const NodeLink& link);

  // Returns kWrongCluster if only another cluster responds, as it does after a restore.
  Status check_not_replaced() const;
  NodeLink* link_to(NodeId node);  // null: its address is not known
  void shut_down(const Error& reason);
  std::uint64_t random();

 private:
  // A request, until it is answered.
  struct Call {
    NodeId node;  // to ask; 0: any
    Fill fill;
    Repeat repeat;
    OnReply done;
    std::unique_ptr<net::Loop::Timer> deadline, retry;
    std::uint32_t failures = 0;
    bool redirected = false;
    bool sent = false;
    bool needs_nodes = false;     // waits for the addresses of the nodes
    NodeLink* asked = nullptr;    // where it was sent last
    std::uint32_t attempt = 0;    // how often it was sent
    NodeLink* awaited = nullptr;  // not sent: this has to come up; null: the control
    Error last_error{ErrorCode::kTimedOut, "the server did not respond"};

    bool waits_for(const NodeLink* link) const {
      return !sent && retry == nullptr && awaited == link;
    }
  };

  struct Refresh {
    std::vector<OnTopic> waiting;
    std::unique_ptr<net::Loop::Timer> timer;  // of the pause before the next one
    bool under_way = false;
    std::uint32_t in_a_row = 0;
    std::uint64_t last_ms = 0;  // answered
  };

  NodeLink& link_at(const net::Address& address);
  std::vector<net::Address> candidates() const;
  void seek_control();
  bool try_another();
  void use(NodeLink& link);
  void leave_control();
  void ready(Status status);
  Error connect_error() const;
  void check_other_servers(std::uint64_t deadline_ms, OnReady done);
  void fail_start_if_only_other_clusters_respond();
  void warn_of_other_cluster(const net::Address& address, const Error& reason);
  void pin_cluster(const protocol::HelloReply& hello);
  void ask_for_nodes();
  void nodes_asked();
  void learn_nodes(const protocol::MetadataReply& reply);

  void dispatch(std::uint64_t id);
  void dispatch_all(const std::vector<std::uint64_t>& ids);
  // Their numbers: what is done with one may end another.
  template <typename Wanted>  // wanted(Call&) -> bool
  std::vector<std::uint64_t> calls_where(Wanted wanted) {
    std::vector<std::uint64_t> ids;
    for (auto& [id, call] : calls_)
      if (wanted(call)) ids.push_back(id);
    return ids;
  }
  void replied(std::uint64_t id, std::uint32_t attempt, Reply reply);
  void go_elsewhere(Call& call, const ReplyError& error);
  void retry_later(std::uint64_t id, std::uint64_t at_least_ms);
  void finish(std::uint64_t id, Reply reply);
  Result<TopicMetadata> topic_of(const protocol::MetadataReply& reply);
  void refresh_now(const std::string& path);

  void link_up(NodeLink& link) override;
  void link_down(NodeLink& link, const Error& reason) override;
  void link_silent(NodeLink& link) override;

  net::Loop& loop_;
  ClusterOptions options_;
  std::uint64_t random_;
  std::unordered_map<std::string, std::unique_ptr<NodeLink>> links_;  // by address
  std::map<NodeId, net::Address> nodes_;
  std::uint64_t nodes_version_ = 0;  // of the metadata that named them
  NodeId unknown_node_ = 0;          // whose address was needed since the last refresh; 0: none
  bool asking_for_nodes_ = false;
  // Servers pass on what is for other nodes, which are not connected to directly.
  bool front_door_ = false;

  // Where any question goes: the first of those sought that is up. Null: sought.
  NodeLink* control_ = nullptr;
  NodeLink* avoided_ = nullptr;    // it is stopping, or no help
  std::vector<NodeLink*> sought_;  // those that are tried, while there is no control
  std::size_t next_candidate_ = 0;
  std::unique_ptr<net::Loop::Timer> seek_timer_;

  OnReady on_ready_;
  std::unique_ptr<net::Loop::Timer> ready_timer_;
  Error last_error_{ErrorCode::kUnreachable, "not connected yet"};
  std::optional<Error> shut_down_;
  std::unique_ptr<ClusterCheck> check_;
  std::set<std::string> warned_of_;  // addresses of other clusters

  std::map<std::uint64_t, Call> calls_;
  std::uint64_t next_call_ = 1;
  std::map<std::string, Refresh> refreshes_;  // by topic
};

}  // namespace andyx::client
