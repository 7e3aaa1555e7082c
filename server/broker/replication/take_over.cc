#include "server/broker/replication/take_over.h"

#include <cassert>
#include <limits>
#include <utility>

#include "frame_generated.h"
#include "protocol/batch/batch_reader.h"
#include "server/base/log.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/replication/replicated_log.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kTailPatienceMs = 1'000;
constexpr std::uint64_t kRetryRejectedTailMs = 500;

MainEpoch epoch_of_first(const std::vector<SharedBytes>& batches) {
  return batches.empty() ? 0 : batch::read_header(batches.front().span())->main_epoch;
}

}  // namespace

TakeOver::TakeOver(CoreLoop& loop, ReplicatedLog& log, PartitionId partition, MainEpoch epoch,
                   std::vector<NodeId> others, std::function<void()> go_on)
    : loop_(loop),
      log_(log),
      partition_(partition),
      epoch_(epoch),
      others_(std::move(others)),
      go_on_(std::move(go_on)) {}

// Until all have heard, the copy goes on following the main that it knows: then little is missing.
void TakeOver::begin(FormerMains& former_mains) {
  assert(!others_.empty());
  awaited_ = others_.size();
  for (const NodeId node : others_) {
    former_mains.when_deposed(node, loop_.image().position, [self = weak_from_this()] {
      const auto here = self.lock();
      if (here && --here->awaited_ == 0) here->go_on_();
    });
  }
}

bool TakeOver::finished() {
  const LocalCopy& copy = log_.copy();
  if (!finished_ && awaited_ == 0 && copy.durable == copy.end) read();
  return finished_;
}

void TakeOver::read() {
  assert(!log_.leads());
  log_.stand_down();  // follows nobody
  if (loop_.links() == nullptr) {
    finished_ = true;
    return;
  }
  const LocalCopy& copy = log_.copy();
  if (std::exchange(extended_from_, kNoOffset) == copy.end) return retry_later();
  awaited_ = others_.size();
  const auto question = [&](flatbuffers::FlatBufferBuilder& builder) {
    return node_body(protocol::Body::ReplicaRead,
                     protocol::CreateReplicaRead(builder, partition_, false, copy.end,
                                                 std::numeric_limits<Offset>::max(), true,
                                                 copy.epochs.last_epoch()));
  };
  for (const NodeId node : others_) {
    loop_.links()->call(node, question, kTailPatienceMs,
                        [self = weak_from_this()](const Result<NodeFrame>& answer) {
                          if (const auto here = self.lock()) here->answered(answer);
                        });
  }
}

// Pauses after storage has rejected the tail, as it does while the disk is full.
void TakeOver::retry_later() {
  awaited_ = 1;
  loop_.deadlines().add(loop_.net_loop().now_ms() + kRetryRejectedTailMs, alive_, [this] {
    const auto keep = shared_from_this();
    awaited_ = 0;
    go_on_();
  });
}

// Of logs that part behind the end of this one, the later main's counts.
void TakeOver::answered(const Result<NodeFrame>& answer) {
  assert(awaited_ > 0 && !finished_);
  auto batches = fitting(answer);
  const MainEpoch epoch = epoch_of_first(batches), best = epoch_of_first(best_);
  if (epoch > best || (epoch == best && batches.size() > best_.size())) best_ = std::move(batches);
  if (--awaited_ != 0) return;
  if (best_.empty()) {
    finished_ = true;
  } else {
    const Offset from = extended_from_ = log_.copy().end;
    log_.extend(std::exchange(best_, {}));
    log::info("the new main took over messages from the previous main",
              {{"partition", partition_}, {"from", from}, {"to", log_.copy().end}});
  }
  go_on_();
}

std::vector<SharedBytes> TakeOver::fitting(const Result<NodeFrame>& answer) const {
  std::vector<SharedBytes> fit;
  Offset end = log_.copy().end;
  // A tail from before the synced epoch was not in the log of that epoch's main.
  MainEpoch epoch = std::max(log_.copy().epochs.last_epoch(), log_.copy().synced_epoch());
  for (SharedBytes& bytes : answer ? batches_of(*answer) : std::vector<SharedBytes>{}) {
    const auto header = batch::read_header(bytes.span());
    const bool follows = header && header->base_offset == end && header->main_epoch >= epoch &&
                         header->main_epoch < epoch_ &&
                         batch::verify_checksum(bytes.span(), *header);
    if (!follows) break;
    end = header->end_offset();
    epoch = header->main_epoch;
    fit.push_back(std::move(bytes));
  }
  return fit;
}

}  // namespace andyx::server
