#include "server/broker/subscription/internal_producer.h"

#include <memory>
#include <utility>

#include "server/broker/calls/ask.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/partition/producer_table.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kInternalWriteMs = 10'000;  // on another node

struct InternalWrite {
  std::vector<SharedBytes> batches;
  StatusDone done;
  std::size_t responses = 0;
  Status outcome{};
};

}  // namespace

void write_consecutive_batches(CoreLoop& home, const Topic& topic, std::uint32_t partition,
                               std::vector<SharedBytes> batches, StatusDone done) {
  const PartitionRecord& target = topic.partitions()[partition];
  // This runs in a later turn, so that no partition is appended to from within a subscription.
  home.net_loop().post(
      [&home, id = topic.id, partition, main = target.main, epoch = target.main_epoch,
       write =
           std::make_shared<InternalWrite>(InternalWrite{std::move(batches), std::move(done)})] {
        if (write->batches.empty()) return write->done({});
        auto call = kAppendCall;
        call.rules.timeout_ms = kInternalWriteMs;
        call.rules.is_repeatable = true;  // the sequence exposes a duplicate
        for (SharedBytes& bytes : write->batches) {
          if (const auto header = batch::read_header(bytes.span());
              header && &bytes != write->batches.data())
            batch::patch_server_fields(bytes.mutable_data(), 0, kFollowsWithoutGap,
                                       header->append_time_us);
          // If the partition has another main by now, the next attempt sees that.
          ask_node(home, call, main, {id, partition, epoch, bytes}, [write](const Status& stored) {
            if (write->outcome) write->outcome = stored;
            if (++write->responses == write->batches.size()) write->done(write->outcome);
          });
        }
      });
}

}  // namespace andyx::server
