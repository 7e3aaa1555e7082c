// Keeps the counts of delayed messages of one partition's subscriptions current, whether or not
// they have consumers. Pure: it says which rows of the due index to read and takes the results. One
// thread (the loop of the partition's main); it lives while that node serves the partition.
//
// The counts cover the rows after a horizon, which follows the clock. New rows are added when they
// are committed. Two kinds of scan, one at a time, do the rest:
//   - An advance reads the rows that have become due and subtracts them.
//   - A recount reads all rows. It runs when a subscription is opened or reset, and after retention
//     has deleted delayed messages, which it reports as expired.
// A scan ignores rows that are committed after its start, so it never races with appends.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "server/core/base/due_key.h"

namespace andyx::server {

class SubscriptionCore;

class DelayedCounter {
 public:
  using Cores = std::span<SubscriptionCore* const>;  // all subscriptions that are open now

  // The partition starts to serve with `end` messages on disk.
  explicit DelayedCounter(Offset end) : counted_end_(end) {}

  // Takes the rows of a batch that has become durable, in offset order.
  void added(std::span<const DueKey> rows);
  bool has_uncommitted() const { return !uncommitted_.empty(); }
  // Counts the rows below the committed offset.
  void committed(Offset offset, Cores cores);
  // Schedules a recount if the log no longer holds a counted row. The index has no row of a message
  // below `oldest_row`.
  void log_start_advanced(Offset start, Offset oldest_row);

  struct Read {
    DueKey after;
    std::optional<DueKey> last;  // nothing: to the end of the index
  };
  // Returns the rows to read next, or nothing if the counts are current or a read is in progress.
  // Rows up to `now` are due. Call committed() first.
  std::optional<Read> next_read(DueKey now, Cores cores);
  // Takes the first rows of that read; `next` is the row after them, if the index has one.
  void read_ended(std::span<const DueKey> rows, std::optional<DueKey> next, Cores cores);
  // Makes next_read() return the same read again.
  void read_failed() { reading_ = false; }

  // Returns the first row that the counter may still have to read. It must stay in the index.
  std::optional<DueKey> first_needed() const;

 private:
  struct Scan {
    Read rest;
    Offset end = 0;  // rows from this offset on are left to committed()
    bool is_recount() const { return !rest.last; }
  };

  void begin_scan(DueKey now, Cores cores);
  void note_row(DueKey row);

  DueKey horizon_;
  std::optional<DueKey> next_due_ = DueKey{};  // no row lies between the horizon and this one
  Offset counted_end_;
  Offset log_start_ = 0;
  Offset lowest_counted_ = 0;  // no counted row has a lower offset
  std::vector<DueKey> uncommitted_;
  std::optional<Scan> scan_;
  bool reading_ = false;
  bool rows_deleted_ = false;
};

}  // namespace andyx::server
