// The replica's side of a ReplicatedLog: the shell around ReplicaCore. Pulls from the main, stores
// what arrives, and cuts what differs.
//
// Thread: the partition's loop. Lives as long as its ReplicatedLog, and has a core while that is a
// replica. A cut goes on without one.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "protocol/batch/batch_reader.h"
#include "server/broker/replication/pull_sessions.h"
#include "server/core/backup/chunk_index.h"
#include "server/core/replication/replication_record.h"

namespace andyx::protocol {
struct ReplicaAnswer;
}

namespace andyx::server {

class ReplicaLog {
 public:
  ReplicaLog(ReplicatedLog& log, CoreLoop& loop) : log_(log), loop_(loop) {}

  const ReplicaCore* core() const { return core_.get(); }
  bool cutting() const { return cutting_; }
  void follow(const ReplicationRecord& record);
  void end();

  // As a replica only.
  void answered(const protocol::ReplicaAnswer& body, const SharedBytes& frame);
  void main_unreachable();
  void durable(Offset end) { core_->durable(end, replication_now_ms()); }
  void epoch_synced() { core_->epoch_synced(); }
  void store_refused(Offset from) { core_->store_refused(from, replication_now_ms()); }
  void tick() { core_->tick(replication_now_ms()); }

  bool act();  // false: there was nothing to do
  bool lively() const;

 private:
  struct Arrived {
    batch::Header header;
    SharedBytes bytes;
  };

  std::uint64_t throttled_rate() const;
  void send_fetch(SendFetch send);
  void act_on(const ReplicaAction& action);
  Status give_to_core(const protocol::ReplicaAnswer& body, std::span<const BatchSpan> batches);
  Status take_batches(const protocol::ReplicaAnswer& body, const SharedBytes& frame);
  void see_distance(const protocol::ReplicaAnswer& body);
  void store(const StoreBatches& action);
  void cut(const CutLog& cut);
  void cut_later(const CutLog& cut, std::uint64_t delay_ms);
  void cut_ended(CutLog cut, Result<net::Task> outcome);
  void retry_soon();

  ReplicatedLog& log_;
  CoreLoop& loop_;
  std::unique_ptr<ReplicaCore> core_;
  std::uint64_t next_request_ = 1;
  std::vector<Arrived> arrived_;  // with the answer that is being taken
  std::vector<std::uint8_t> arrived_state_;
  RemoteRange arrived_remote_;
  // Awaited: it is in sync, or too few copies are. Behind: the last answer was not all that its
  // main has, whose log ended at seen_end_ then.
  Awaited awaited_ = Awaited::kYes;
  std::uint32_t version_ = 0;  // of the last record that it has followed
  bool behind_ = false;
  bool is_streamed_ = false;  // the batches of the last response
  Offset seen_end_ = 0;
  std::uint64_t lively_until_ms_ = 0;
  bool cutting_ = false;
  std::shared_ptr<bool> throttled_fetch_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace andyx::server
