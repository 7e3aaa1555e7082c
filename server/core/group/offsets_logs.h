// One partition of __consumer_offsets for each namespace that reads it. Such a log is derived from
// the changes of a GroupTable, exists only in memory, and is always fully compacted.
//
// Its first offset is the time of its creation in microseconds. A reader's position is therefore
// below a log that was built again, for example after a failover, and it receives the whole state
// again, followed by the table's tombstones.
//
// Pure; one thread.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/error.h"
#include "server/core/group/offsets_record.h"

namespace andyx::server {

struct OffsetsPage {
  Offset start = 0, end = 0;                                // both are 0 until the log has a record
  std::vector<std::pair<Offset, OffsetsRecord>> records{};  // their offsets fit into one batch
};

struct OffsetsRead {
  Offset from = 0;
  std::size_t max_bytes = 0;  // the last record can exceed it
};

class OffsetsLogs {
 public:
  explicit OffsetsLogs(std::size_t max_tenant_bytes) : ledger_(max_tenant_bytes) {}

  // Appends up to about a mebibyte of changes, and then reads. Returns kLimitReached if the log
  // needs too much memory. The result must not reach a client before the table is committed.
  // `former_paths` also knows recently deleted topics; without it, `paths` is used.
  Result<OffsetsPage> read(const GroupTable& table, const std::string& name_space,
                           OffsetsRead wanted, GroupTime now, const TopicPaths& paths,
                           const TopicPaths& former_paths = nullptr);
  // Drops the logs that have not been read for ten minutes.
  void expire(GroupTime now);
  std::size_t bytes() const { return ledger_.total(); }

 private:
  struct Log {
    void follow(const GroupPage& page, GroupTime now, const TopicPaths& paths);
    void replace(const std::string& group, std::vector<OffsetsRecord> current, GroupTime now);
    void add_missed_deletions(const GroupTable& table, const std::string& name_space, GroupTime now,
                              const TopicPaths& paths);
    Offset append(OffsetsRecord record, GroupTime now);
    OffsetsRecord take(Offset offset);

    GroupCursor cursor;
    Offset start = 0, end = 0;
    std::map<Offset, OffsetsRecord> records;
    std::map<std::string, std::map<std::string, Offset>> groups;  // by key, without tombstones
    std::set<std::string> unconfirmed;  // groups that were not reported since a reset
    std::deque<std::pair<std::uint64_t, Offset>> tombstones;  // with the time of their creation
    std::size_t bytes = 0;
    std::uint64_t read_ms = 0, next_follow_ms = 0;
    bool has_missed_deletions = false;  // those from before its creation have been added
    bool is_too_large = false;          // it is empty, and is built again after it has expired
  };

  std::map<std::string, Log> logs_;
  TenantLedger ledger_;
};

}  // namespace andyx::server
