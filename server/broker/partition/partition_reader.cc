#include "server/broker/partition/partition_reader.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "frame_generated.h"
#include "protocol/batch/batch_reader.h"
#include "server/broker/core_loop.h"
#include "server/broker/memory/memory_governor.h"
#include "server/broker/partition/log_ids.h"
#include "server/broker/partition/partition.h"

namespace andyx::server {
namespace {

// A read that comes to damaged messages waits so long for another copy of them.
constexpr std::uint64_t kReadHealsWithinMs = 2'000;
constexpr std::uint64_t kReadAgainMs = 1'000;
constexpr std::size_t kShortOfMemoryReadBytes = 128 * limits::kKiB;

// Keeps the batches from the one that holds `offset` that fit into `max_bytes`, but at least one.
// A conversion can yield more than a response may carry.
void trim_to_request(std::vector<SharedBytes>& batches, Offset offset, std::size_t max_bytes) {
  std::size_t bytes = 0;
  std::erase_if(batches, [&](const SharedBytes& batch) {
    if (batch::read_header(batch.span())->end_offset() <= offset) return true;
    const bool is_first = bytes == 0;
    bytes += batch.size();
    return !is_first && bytes > max_bytes;
  });
}

}  // namespace

// ---- By offset, for clients ----

void PartitionReader::read(Request request, Done<BatchesRead> done) {
  if (!partition_.serving()) return done(std::unexpected(partition_.not_main()));
  if (request.epoch != 0 && request.epoch != core_.epoch()) {
    return done(std::unexpected(
        Error{ErrorCode::kNotMain,
              partition_.describe() + ": the main epoch is " + std::to_string(core_.epoch()) +
                  ", but the request is for epoch " + std::to_string(request.epoch),
              loop_.node().config.node_id}));
  }
  if (request.offset < core_.start_offset() || request.offset > core_.committed_offset()) {
    return done(fail(ErrorCode::kOffsetOutOfRange,
                     partition_.describe() + ": offset " + std::to_string(request.offset) +
                         " is out of range; the partition starts at offset " +
                         std::to_string(core_.start_offset()) + " and ends at offset " +
                         std::to_string(core_.committed_offset())));
  }
  if (request.offset == core_.committed_offset() &&
      request.deadline_ms > loop_.net_loop().now_ms()) {
    if (parked_.size() >= limits::kMaxParkedReadsPerPartition)
      return done(
          fail(ErrorCode::kOverloaded,
               partition_.describe() + ": too many read requests are waiting for new messages",
               "Retry after a pause, or use a subscription instead of polling."));
    parked_.push_back({request, std::move(done)});
    loop_.add_parked(partition_.id());
    return;
  }
  answer(request, std::move(done));
}

// Those that `over` accepts, out of the queue.
template <typename Over>
std::vector<PartitionReader::Parked> PartitionReader::take_parked(Over over) {
  const auto first = std::partition(parked_.begin(), parked_.end(),
                                    [&](const Parked& parked) { return !over(parked.request); });
  std::vector<Parked> taken(std::make_move_iterator(first), std::make_move_iterator(parked_.end()));
  parked_.erase(first, parked_.end());
  return taken;
}

void PartitionReader::expire(std::uint64_t now_ms) {
  for (auto& parked :
       take_parked([&](const Request& request) { return request.deadline_ms <= now_ms; }))
    give({}, std::move(parked.done));
  if (!parked_.empty()) loop_.add_parked(partition_.id());
}

void PartitionReader::committed_moved() {
  watches_.notify();
  if (parked_.empty()) return;
  for (auto& parked : take_parked(
           [&](const Request& request) { return request.offset < core_.committed_offset(); }))
    answer(parked.request, std::move(parked.done));
}

void PartitionReader::fail_parked(const Error& reason) {
  watches_.notify();
  for (auto& parked : std::exchange(parked_, {})) parked.done(std::unexpected(reason));
}

std::vector<SharedBytes> PartitionReader::cached_batches(Offset offset,
                                                         std::size_t max_bytes) const {
  std::vector<SharedBytes> batches;
  std::size_t bytes = 0;
  for (auto* batch = cached(offset); batch != nullptr; batch = cached(batch->end_offset)) {
    if (!batches.empty() && bytes + batch->bytes.size() > max_bytes) break;
    bytes += batch->bytes.size();
    batches.push_back(batch->bytes);
  }
  return batches;
}

std::vector<SharedBytes> PartitionReader::cached_native_batches(Offset offset,
                                                                std::size_t max_bytes) {
  std::vector<SharedBytes> batches;
  std::size_t bytes = 0;
  for (SharedBytes batch = cached_native(offset); !batch.empty(); batch = cached_native(offset)) {
    if (!batches.empty() && bytes + batch.size() > max_bytes) break;
    bytes += batch.size();
    offset = batch::read_header(batch.span())->end_offset();
    batches.push_back(std::move(batch));
  }
  return batches;
}

void PartitionReader::answer(Request request, Done<BatchesRead> done) {
  if (request.offset >= core_.committed_offset()) return give({}, std::move(done));
  if (request.heal_until_ms == 0)
    request.heal_until_ms = loop_.net_loop().now_ms() + kReadHealsWithinMs;
  std::vector<SharedBytes> batches = cached_native_batches(request.offset, request.max_bytes);
  LoopCounters& counters = loop_.counters();
  ++(batches.empty() ? counters.stored_reads : counters.cached_reads);
  if (!batches.empty()) return give(std::move(batches), std::move(done));
  read_native(
      request.offset, request.max_bytes,
      [this, request, done = std::move(done)](Result<std::vector<SharedBytes>> read) mutable {
        answer_from_log(request, std::move(read), std::move(done));
      });
}

void PartitionReader::answer_from_log(const Request& request, Result<std::vector<SharedBytes>> read,
                                      Done<BatchesRead> done) {
  if (!read && read.error().go_on_at > request.offset &&
      loop_.net_loop().now_ms() < request.heal_until_ms) {
    return loop_.healing().wait(
        data_log(partition_.id()), request.offset, request.heal_until_ms,
        [this, keep = partition_.shared_from_this(), request, done = std::move(done)]() mutable {
          if (!partition_.serving()) return done(std::unexpected(partition_.not_main()));
          answer(request, std::move(done));
        });
  }
  if (read) trim_to_request(*read, request.offset, request.max_bytes);
  if (read) end_before_lost(request.offset, read);
  if (read) return give(std::move(*read), std::move(done));
  Error error = read.error();
  error.go_on_at = std::min(error.go_on_at, core_.committed_offset());
  done(std::unexpected(std::move(error)));
}

// Clients are not given lost batches: what is read ends before the first of them, and is an error
// where it begins with one.
void PartitionReader::end_before_lost(Offset offset, Result<std::vector<SharedBytes>>& read) const {
  const auto is_lost = [](const SharedBytes& bytes) {
    return batch::read_header(bytes.span())->lost();
  };
  const auto first = std::ranges::find_if(*read, is_lost);
  if (first == read->end()) return;
  if (first != read->begin()) {
    read->erase(first, read->end());
    return;
  }
  const auto whole = std::ranges::find_if_not(*read, is_lost);
  const Offset next = batch::read_header(std::prev(whole)->span())->end_offset();
  read = std::unexpected(
      Error{.code = ErrorCode::kCorrupt,
            .message = partition_.describe() + ": the messages from offset " +
                       std::to_string(offset) + " to " + std::to_string(next - 1) +
                       " are lost: they were corrupt on disk, and no other replica had them",
            .go_on_at = next,
            .specific_remedy = "Continue reading at offset " + std::to_string(next) + "."});
}

void PartitionReader::give(std::vector<SharedBytes> batches, Done<BatchesRead> done) {
  TrafficCounts sent;
  for (const SharedBytes& batch : batches)
    sent += {.messages_out = batch::read_header(batch.span())->count, .bytes_out = batch.size()};
  traffic_.add_out(sent.bytes_out);
  loop_.topic_counters().of(partition_.topic_id()).traffic += sent;
  done(BatchesRead{core_.start_offset(), core_.committed_offset(), core_.epoch(),
                   std::move(batches)});
}

// ---- For subscriptions ----

const CachedBatch* PartitionReader::cached(Offset offset) const {
  const CachedBatch* found = cache_.find(offset);
  return found != nullptr && found->end_offset <= core_.committed_offset() ? found : nullptr;
}

void PartitionReader::fetch(Offset offset, std::size_t max_bytes, Fetched fetched) {
  auto go_on = [this, offset, max_bytes,
                fetched = std::move(fetched)](Result<std::vector<SharedBytes>> read) mutable {
    const Offset start = core_.start_offset();
    if (!read && read.error().code == ErrorCode::kOffsetOutOfRange && offset < start) {
      return fetch(start, max_bytes, std::move(fetched));
    }
    if (!read && read.error().go_on_at > offset && partition_.serving())
      return read_again(offset, max_bytes, std::move(fetched));
    fetched(std::move(read));
  };
  read_native(offset, max_bytes, std::move(go_on));
}

// They pass nothing that another copy may have.
void PartitionReader::read_again(Offset offset, std::size_t max_bytes, Fetched fetched) {
  ++healing_waits_;
  loop_.healing().wait(data_log(partition_.id()), offset, loop_.net_loop().now_ms() + kReadAgainMs,
                       [this, keep = partition_.shared_from_this(), offset, max_bytes,
                        fetched = std::move(fetched)]() mutable {
                         --healing_waits_;
                         fetch(offset, max_bytes, std::move(fetched));
                       });
}

// ---- Kafka batches for native readers ----

SharedBytes PartitionReader::view_of(const CachedBatch& cached, Offset offset) {
  return views_.find(cached, offset, loop_.net_loop().now_ms());
}

// Reads like read_log(), and converts the batches on the read pool.
void PartitionReader::read_native(Offset offset, std::size_t max_bytes, Fetched fetched) {
  const CachedBatch* const found = cached(offset);
  if (found == nullptr || is_native_batch(found->bytes) ||
      batch::read_header(found->bytes.span())->body_bytes > NativeViews::kMaxCachedBodyBytes) {
    return submit({.keep = partition_.shared_from_this(),
                   .offset = offset,
                   .max_bytes = max_bytes,
                   .fetched = std::move(fetched),
                   .room = std::nullopt,
                   .expansion = expansion_});
  }
  if (!found->view.empty()) {
    loop_.net_loop().post([keep = partition_.shared_from_this(), view = found->view,
                           fetched = std::move(fetched)]() mutable { fetched(std::move(view)); });
    return;
  }
  const auto running = converting_.find(found->base_offset);
  if (running == converting_.end()) return convert_cached(*found, std::move(fetched));
  running->second.emplace_back([this, offset, max_bytes, fetched = std::move(fetched)]() mutable {
    read_native(offset, max_bytes, std::move(fetched));
  });
}

void PartitionReader::convert_cached(const CachedBatch& cached, Fetched fetched) {
  converting_.try_emplace(cached.base_offset);
  auto converted = [this, stored = cached.bytes, base_offset = cached.base_offset,
                    fetched = std::move(fetched)](Result<std::vector<SharedBytes>> view) mutable {
    if (view) cache_.set_view(stored, base_offset, *view);
    auto waiting = converting_.extract(base_offset);
    fetched(std::move(view));
    for (auto& retry : waiting.mapped()) retry();
  };
  submit({.keep = partition_.shared_from_this(),
          .offset = cached.base_offset,
          .max_bytes = batch::read_header(cached.bytes.span())->body_bytes,
          .fetched = std::move(converted),
          .room = std::nullopt,
          .expansion = expansion_,
          .cached = cached.bytes});
}

// ---- The log ----

void PartitionReader::read_stored(Offset offset, std::size_t max_bytes, Fetched fetched) {
  read_stored_until(offset, max_bytes, loop_.net_loop().now_ms() + kReadHealsWithinMs,
                    std::move(fetched));
}

void PartitionReader::read_stored_until(Offset offset, std::size_t max_bytes,
                                        std::uint64_t heal_until_ms, Fetched fetched) {
  read_log(offset, max_bytes,
           [this, offset, max_bytes, heal_until_ms,
            fetched = std::move(fetched)](Result<std::vector<SharedBytes>> read) mutable {
             if (read || read.error().go_on_at <= offset || !partition_.serving() ||
                 loop_.net_loop().now_ms() >= heal_until_ms)
               return fetched(std::move(read));
             loop_.healing().wait(data_log(partition_.id()), offset, heal_until_ms,
                                  [this, keep = partition_.shared_from_this(), offset, max_bytes,
                                   heal_until_ms, fetched = std::move(fetched)]() mutable {
                                    read_stored_until(offset, max_bytes, heal_until_ms,
                                                      std::move(fetched));
                                  });
           });
}

// The partition is kept until `fetched` has returned.
void PartitionReader::read_log(Offset offset, std::size_t max_bytes, Fetched fetched) {
  submit({partition_.shared_from_this(), offset, max_bytes, std::move(fetched), std::nullopt});
}

void PartitionReader::submit(LogRead read) {
  loop_.off_loop([this, read = std::move(read)]() mutable { read_in_pool(std::move(read)); });
}

// The size of a read is known only afterwards. Checking for memory here, and not when the read is
// queued, lets the node exceed its share by at most one read for each thread of the pool.
void PartitionReader::read_in_pool(LogRead read) {
  MemoryGovernor& governor = *loop_.node().governor;
  MemoryGate& gate = governor.gate(Share::kSend);
  if (governor.limits_read_ahead())
    read.max_bytes = std::min(read.max_bytes, kShortOfMemoryReadBytes);
  const std::size_t bytes = read.max_bytes;
  // A read that has had its turn waits again only if those before it were larger than expected.
  const bool may_read = read.room ? gate.has_room(0, gate.limit_bytes() / 4) : gate.is_open(bytes);
  if (!may_read) {
    read.room.reset();
    return gate.wait(bytes, net::monotonic_ns() / 1'000'000,
                     [this, read = std::move(read)](MemoryCharge room) mutable {
                       read.room = std::move(room);
                       loop_.net_loop().post(
                           [this, read = std::move(read)]() mutable { submit(std::move(read)); });
                     });
  }
  // Without the division, most of a well compressed read would be dropped and read again.
  const std::size_t stored_bytes = std::max<std::size_t>(bytes / read.expansion.value_or(1), 1);
  Result<std::vector<SharedBytes>> batches =
      read.cached.empty()
          ? loop_.node().shard->read(data_log(partition_.id()), read.offset, stored_bytes)
          : Result<std::vector<SharedBytes>>(std::vector{read.cached});
  if (batches && read.expansion) {
    // The view of a cached batch is kept, so it must be complete.
    const std::size_t limit = read.cached.empty() ? bytes : std::numeric_limits<std::size_t>::max();
    auto run = to_native_run(std::move(*batches), read.offset, limit);
    if (run) {
      batches = std::move(run->batches);
      read.expansion = run->expansion;
    } else {
      batches = std::unexpected(std::move(run.error()));
    }
  }
  std::size_t read_bytes = 0;
  if (batches) {
    for (const SharedBytes& batch : *batches) read_bytes += batch.size();
  } else {
    batches.error().message = partition_.describe() + ": " + batches.error().message;
  }
  read.room = gate.charge(read_bytes);
  loop_.net_loop().post([this, read = std::move(read), batches = std::move(batches)]() mutable {
    if (batches) drop_uncommitted(*batches);
    if (read.expansion) expansion_ = *read.expansion;
    read.room.reset();  // whoever keeps the batches charges them
    read.fetched(std::move(batches));
    loop_.node().governor->memory_freed(loop_);
  });
}

// Storage answers what is durable there, which may be ahead of what this loop has heard of.
void PartitionReader::drop_uncommitted(std::vector<SharedBytes>& batches) const {
  std::erase_if(batches, [this](const SharedBytes& batch) {
    auto header = batch::read_header(batch.span());
    return !header || header->end_offset() > core_.committed_offset();
  });
}

// ---- Positions ----

void PartitionReader::resolve(protocol::StartKind kind, std::int64_t value,
                              std::function<void(Result<Offset>)> found) {
  if (!partition_.serving()) return found(std::unexpected(partition_.not_main()));
  auto clamp = [this](Offset offset) {
    return std::clamp(offset, core_.start_offset(), core_.committed_offset());
  };
  switch (kind) {
    case protocol::StartKind::earliest:
      return found(core_.start_offset());
    case protocol::StartKind::latest:
      return found(core_.committed_offset());
    case protocol::StartKind::offset:
      return found(clamp(static_cast<Offset>(std::max<std::int64_t>(value, 0))));
    case protocol::StartKind::time:
      break;
  }
  if (core_.end_offset() == 0) return found(Offset{0});
  loop_.off_loop([this, keep = partition_.shared_from_this(), value, found = std::move(found),
                  clamp]() mutable {
    auto offset = loop_.node().shard->find_time(data_log(partition_.id()), value);
    loop_.net_loop().post([keep = std::move(keep), offset = std::move(offset),
                           found = std::move(found),
                           clamp] { found(offset ? Result<Offset>(clamp(*offset)) : offset); });
  });
}

void PartitionReader::peek(Offset offset, std::size_t max_bytes, Fetched fetched) {
  if (auto batches = cached_batches(offset, max_bytes); !batches.empty())
    return fetched(std::move(batches));
  read_log(offset, max_bytes, std::move(fetched));
}

void PartitionReader::bytes_from(Offset offset, std::function<void(Result<std::uint64_t>)> found) {
  loop_.off_loop(
      [this, keep = partition_.shared_from_this(), offset, found = std::move(found)]() mutable {
        auto bytes = loop_.node().shard->bytes_from(data_log(partition_.id()), offset);
        loop_.net_loop().post([keep = std::move(keep), bytes = std::move(bytes),
                               found = std::move(found)] { found(bytes); });
      });
}

}  // namespace andyx::server
