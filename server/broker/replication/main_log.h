// The main's side of a ReplicatedLog that has other copies: the shell around MainCore. Keeps what
// was appended until it is durable, and answers the pulls of the replicas, from memory or from the
// disk.
//
// Thread: the partition's loop. Lives as long as its ReplicatedLog, and has a core while that is
// main; without one only act(), lively() and end() may be called.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "protocol/batch/batch_reader.h"
#include "protocol/batch/runs.h"
#include "server/broker/replication/pull_sessions.h"
#include "server/core/replication/main_core.h"

namespace andyx::server {

class MainLog {
 public:
  MainLog(ReplicatedLog& log, CoreLoop& loop, MainOptions options)
      : log_(log), loop_(loop), options_(options) {}

  const MainCore* core() const { return core_.get(); }
  void begin(const ReplicationRecord& record);
  void confirm() { core_->confirm(replication_now_ms()); }
  void give_up_waiting(NodeId replica) { core_->give_up_waiting(replica); }
  void epoch_synced() { core_->epoch_synced(replication_now_ms()); }
  void image_moved(const ReplicationRecord& record);
  void resign();  // everybody gets an answer
  void end();
  bool heard_controller() const;

  Status may_append(protocol::Acks level) const;
  void appended(const batch::Header& header, const SharedBytes& batch, protocol::Acks level,
                std::uint64_t token, Awaited awaited);
  void duplicate(Offset end, protocol::Acks level, std::uint64_t token);
  void start_advanced(Offset start);
  void notify_followers();
  void durable(Offset end);
  // `first`: of those that storage refuses now.
  void refused(Offset from, bool first);

  void fetch(const FetchEntry& entry, const std::shared_ptr<ReplicaLink>& link,
             std::size_t max_bytes, std::uint64_t max_wait_ms);

  bool act();  // false: there was nothing to do
  void tick();
  bool lively() const;

 private:
  struct Appended {
    batch::Header header;
    SharedBytes bytes;
  };
  struct Puller {
    NodeId node = 0;
    std::shared_ptr<ReplicaLink> link;
    std::size_t max_bytes = 0;
    std::uint64_t until_ms = 0;  // its poll may wait
    Offset seen_end = 0;         // of this log, when something was read for it last; 0: never yet
  };

  void act_on(const MainAction& action);
  std::uint64_t throttled_rate(NodeId replica) const;
  void answer_fetch(const AnswerFetch& action);
  batch::Runs in_memory(Offset from, Offset to, std::size_t max_bytes);
  void read_for(const AnswerFetch& action, Puller& puller);
  using BatchesDone = std::move_only_function<void(Result<batch::Runs>)>;
  void read_backlog(const AnswerFetch& action, std::size_t max_bytes, BatchesDone done);
  void read_directly(Offset from, std::size_t max_bytes, Awaited awaited, BatchesDone done);
  void answer_read(const AnswerFetch& action, const Puller& puller, Result<batch::Runs> read);
  void send_answer(const Puller& puller, const FetchAnswer& answer, batch::Runs batches);
  Puller* find_puller(NodeId node);

  ReplicatedLog& log_;
  CoreLoop& loop_;
  // A follower fetches a caller's batch only after it has synced the previous one, so followers
  // pace the syncs of this log only if its latest batches were all streamed.
  std::uint64_t streamed_in_a_row_ = 0;
  MainOptions options_;
  std::unique_ptr<MainCore> core_;
  mutable std::uint64_t lease_revocations_ = 0;  // when the core's lease was read
  std::vector<Puller> pullers_;
  std::deque<Appended> recent_;  // what is not durable, and a few before
};

}  // namespace andyx::server
