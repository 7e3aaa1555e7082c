// What a copy does before it becomes main while others live: one of them may have been main until
// now, or for a moment in between. That one goes on answering producers until it hears of its end,
// and holds what they were told is stored. So all of them hear of it first; then what the longest
// log has beyond the one here is taken over.
//
// Who does not answer within a second is passed by: what was acknowledged there at `main` is cut,
// what was at `quorum` is here.
//
// Thread: the partition's loop. Shared: what is under way ends with it.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "server/cluster/node_links.h"

namespace andyx::server {

class CoreLoop;
class FormerMains;
class ReplicatedLog;

class TakeOver : public std::enable_shared_from_this<TakeOver> {
 public:
  // `log`: of the messages; lives longer. `go_on`, never from within a call: finished() may say
  // something else now.
  TakeOver(CoreLoop& loop, ReplicatedLog& log, PartitionId partition, MainEpoch epoch,
           std::vector<NodeId> others, std::function<void()> go_on);
  void begin(FormerMains& former_mains);

  MainEpoch epoch() const { return epoch_; }
  // To be asked while the log is settled, and again when something of it was written. Goes on where
  // it can; true: the copy may lead.
  bool finished();

 private:
  void read();
  void retry_later();
  void answered(const Result<NodeFrame>& answer);
  std::vector<SharedBytes> fitting(const Result<NodeFrame>& answer) const;

  CoreLoop& loop_;
  ReplicatedLog& log_;
  PartitionId partition_;
  MainEpoch epoch_;
  std::vector<NodeId> others_;
  std::function<void()> go_on_;
  std::size_t awaited_ = 0;  // answers
  std::vector<SharedBytes> best_;
  bool finished_ = false;
  Offset extended_from_ = kNoOffset;  // where the log ended before the last batches were added
  std::shared_ptr<bool> alive_ = std::make_shared<bool>();
};

}  // namespace andyx::server
