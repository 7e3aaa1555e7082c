// The core of a queue over a log whose jobs have keys and times, with what a shell does for it.
#pragma once

#include <cstring>
#include <map>
#include <set>

#include "protocol/batch/batch_format.h"
#include "tests/server/core/subscription/subscription_core_fixture.h"

namespace andyx::server {

struct JobFixture {
  static constexpr TimeUs kSecondUs = 1'000'000, kLockUs = 60 * kSecondUs;
  struct Job {
    std::uint32_t key = 0;
    TimeUs due_us = 0;
  };
  struct Terms {
    KeyOrder::Mode mode = KeyOrder::Mode::kQueue;
    bool is_ordered = true;
    QueueLimits limits{};
    std::uint32_t max_deliveries = 0;
    std::uint32_t lock_limit_ms = 0;
  };

  Terms terms;
  Now now{.wall_us = kSecondUs, .steady_us = kSecondUs};
  SubscriptionCore core = new_core();
  std::vector<Job> jobs;
  std::map<Offset, std::vector<std::uint8_t>> batches;  // by base offset
  std::set<DueKey> due_index;
  std::vector<CursorChange> log;  // the committed changes
  std::uint64_t offsets_read = 0;

  explicit JobFixture(Terms with) : terms(with) {
    core.create(0);
    core.open(0, 0, now);
    commit();
  }

  SubscriptionCore new_core() const {
    SubscriptionCore created(5, Type::shared, Mode::nonresilient, terms.is_ordered, terms.limits,
                             terms.mode);
    created.set_policy({.queue = true,
                        .ack_timeout_ms = kLockUs / 1'000,
                        .backoff_ms = 1'000,
                        .max_backoff_ms = 1'000,
                        .max_deliveries = terms.max_deliveries});
    return created;
  }

  // Appends one batch, of which only the record table exists.
  void append(const std::vector<Job>& added) {
    const auto count = static_cast<std::uint32_t>(added.size());
    const std::size_t entry_bytes = batch::entry_bytes(batch::kFlagDeliverAt);
    std::vector<std::uint8_t>& bytes = batches[jobs.size()];
    bytes.resize(batch::kHeaderBytes + (count * batch::table_bytes_each(batch::kFlagDeliverAt)));
    bytes[batch::at::kFlags] = batch::kFlagDeliverAt;
    std::memcpy(&bytes[batch::at::kCount], &count, sizeof count);
    for (std::size_t i = 0; i < count; ++i) {
      std::memcpy(&bytes[batch::kHeaderBytes + (i * entry_bytes) + 4], &added[i].key, 4);
      std::memcpy(&bytes[batch::kHeaderBytes + (count * entry_bytes) + (i * 8)], &added[i].due_us,
                  8);
      if (added[i].due_us != 0) due_index.insert({added[i].due_us, jobs.size()});
      jobs.push_back(added[i]);
    }
    core.committed(jobs.size());
  }

  // The session of a stream is its id, unless another one is specified.
  SubscriptionCore::Attached attach(StreamId stream, std::uint64_t credit, bool is_worker = true,
                                    const std::vector<Offset>& running = {},
                                    std::uint64_t session = 0) {
    std::vector<SubscriptionCore::Claim> claims;
    claims.reserve(running.size());
    for (const Offset offset : running) claims.push_back({offset, jobs[offset].key});
    const StreamOptions with{.credit_bytes = 100'000'000,
                             .credit_messages = credit,
                             .inherit = true,
                             .session = session == 0 ? stream : session,
                             .worker = is_worker,
                             .lock_limit_ms = terms.lock_limit_ms};
    auto attached = core.attach(stream, with, now, claims).value();
    commit();
    return attached;
  }

  void commit() {
    const std::uint64_t ticket = core.take_commit_ticket();
    if (const auto change = core.take_change())
      log.push_back(
          decode_cursor_record(encode_cursor_record({&*change, 1})).value().changes.at(0));
    if (ticket != 0) core.report_commit(ticket, true);
  }

  // Starts a new main, which has only the committed changes.
  void fail_over() {
    core = new_core();
    for (const CursorChange& change : log) core.apply(change);
    core.open(0, jobs.size(), now);
  }

  void pass_time(TimeUs us) {
    now = {.wall_us = now.wall_us + us, .steady_us = now.steady_us + us};
    core.advance(now);
  }

  // Returns true if the due index has had rows for the core.
  bool admit_due() {
    std::vector<DueKey> rows;
    const std::size_t room = core.mature_room();
    for (auto row = due_index.upper_bound(core.due_cursor());
         row != due_index.end() && row->at_us <= now.wall_us && rows.size() < room; ++row)
      rows.push_back(*row);
    if (rows.empty()) return false;
    core.mature(rows, rows.back());
    commit();
    core.matured_durable();
    return true;
  }

  // Serves one want. Returns false if there is none.
  bool take_next(Delivered& out) {
    const auto want = core.next_want(now);
    if (!want) return false;
    const auto& [base, bytes] = *std::prev(batches.upper_bound(want->from));
    std::uint32_t count = 0;
    std::memcpy(&count, &bytes[batch::at::kCount], sizeof count);
    if (!want->redelivery) offsets_read += base + count - want->from;
    core.take(
        *want,
        {.base_offset = base, .count = count, .size_bytes = count, .bytes = bytes, .delayed = true},
        now, out);
    return true;
  }

  // Returns the offsets of everything that can be delivered now.
  std::vector<Offset> deliver() {
    Delivered out;
    while (take_next(out) || admit_due()) {
    }
    std::vector<Offset> offsets;
    for (const auto& range : out)
      for (Offset offset = range.first; offset <= range.last; ++offset) offsets.push_back(offset);
    return offsets;
  }

  ErrorCode answer(StreamId stream, Offset offset, Kind kind = Kind::acknowledge,
                   std::string_view reason = {}) {
    const Status status = core.answer(stream, kind, Ranges{{offset, offset}}, 0, now, reason);
    return status ? ErrorCode::kOk : status.error().code;
  }
};

}  // namespace andyx::server
