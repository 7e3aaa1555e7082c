// Damage in RocksDB's live WAL files, mended before it reads them: left to itself it takes the
// first damaged place for the end, opens an older state and drops all that follows. The files keep
// their layout, because rows say where in them batches lie.
//
// A record whose rows are whole (wal_record.h) goes on as it is: only the batches in it that the
// damage hit are lost. Any other one loses its rows, and is saved aside. What has a whole record,
// or another file, behind it was synced; the end of the last file counts as damage up to the
// watermark, and behind that as one that a power failure has torn.
//
// Before the database is opened; one thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "storage/data_directory.h"
#include "storage/watermark.h"

namespace andyx::storage {

struct WalRepair {
  std::vector<std::string> notes;                 // what was found, for the log
  std::optional<std::uint64_t> first_gone_round;  // whose record is no more, rows and all
  bool may_lack_appends = false;  // Otherwise, the lost records had only copies and rows.
};

// Returns whether this start or an interrupted one has given up synced bytes of the WAL. Without
// `accepts_loss`, fails with kDataLoss instead of giving up a WAL that has not been flushed, and is
// missing or shorter than was synced. Once RocksDB has opened without it, putting the file back no
// longer helps, and only a note in the directory tells it apart from a flushed one.
Result<bool> check_wal_for_gap(rocksdb::FileSystem& fs, DataDirectory& directory,
                               const SyncedWal& wal, bool accepts_loss);
// Deletes those notes. One that stays has no effect once the watermark no longer names its WAL.
void forget_wal_gaps(rocksdb::FileSystem& fs, const DataDirectory& directory,
                     const SyncedWals& wals);
// Returns that error for the file at `path`.
std::unexpected<Error> lacks_wal(const std::string& path, bool exists);

// `mark`: nothing where it is damaged: then all counts as acknowledged.
Result<WalRepair> repair_wal_files(rocksdb::FileSystem& fs, DataDirectory& directory,
                                   const std::optional<MarkFound>& mark);

// ---- Its pure part, for tests: the contents of one file.

struct WalEnd {
  std::uint64_t round = 0;          // 0: none
  std::uint64_t free_sequence = 1;  // RocksDB's, of the next row; it takes a 0 for an overflow
  std::uint64_t total_bytes = 0;    // that had been appended up to that round
  bool may_lack_appends = false;    // before that round
};

struct MendedWal {
  struct Patch {
    std::size_t at = 0;
    std::string bytes;
  };
  struct Gone {  // bytes of records that are no more
    std::size_t from = 0, to = 0;
  };
  std::vector<Patch> patches;
  std::vector<Gone> gone;
  std::optional<std::uint64_t> first_gone_round;  // also of records that were left out before
  std::size_t end = 0;                            // of the file, afterwards
  std::size_t kept_damaged = 0;                   // records that go on with damaged batches
  WalEnd last;                                    // of what is in it, or in the files before
};

// `last`: no other WAL file follows; its torn end is left to RocksDB. `before`: of the files
// before.
MendedWal mend_wal(std::string_view file, bool last, std::uint64_t acknowledged_round,
                   const WalEnd& before = {});

}  // namespace andyx::storage
