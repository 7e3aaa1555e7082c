#include "storage/files/twin_files.h"

#include <rocksdb/env.h>

#include <utility>

#include "storage/files/log_writer.h"
#include "storage/files/page_cache.h"
#include "storage/files/twin_file.h"
#include "storage/files/whole_file.h"

namespace andyx::files {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

class TwinDirectory final : public rocksdb::FSDirectoryWrapper {
 public:
  TwinDirectory(std::unique_ptr<rocksdb::FSDirectory> first,
                std::unique_ptr<rocksdb::FSDirectory> second)
      : FSDirectoryWrapper(std::move(first)), second_(std::move(second)) {}

  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    IOStatus status = second_->Fsync(options, debug);
    return status.ok() ? FSDirectoryWrapper::Fsync(options, debug) : status;
  }
  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* debug,
                               const rocksdb::DirFsyncOptions& reason) override {
    IOStatus status = second_->Fsync(options, debug);
    return status.ok() ? FSDirectoryWrapper::FsyncWithDirOptions(options, debug, reason) : status;
  }
  IOStatus Close(const IOOptions& options, IODebugContext* debug) override {
    IOStatus status = second_->Close(options, debug);
    return status.ok() ? FSDirectoryWrapper::Close(options, debug) : status;
  }

 private:
  const std::unique_ptr<rocksdb::FSDirectory> second_;
};

bool is_gone(const IOStatus& status) { return status.IsNotFound() || status.IsPathNotFound(); }

std::string table_named_in(std::string_view text) {
  constexpr std::string_view kEnding = ".sst";
  const std::size_t end = text.rfind(kEnding);
  if (end == text.npos) return {};
  const std::size_t begin = text.substr(0, end).find_last_not_of("0123456789") + 1;
  return begin == end ? "" : std::string(text.substr(begin, end - begin + kEnding.size()));
}

}  // namespace

TwinFiles::TwinFiles(std::shared_ptr<rocksdb::FileSystem> fs, TwinPlace place)
    : FileSystemWrapper(std::move(fs)), place_(std::move(place)) {}

Result<Mended> TwinFiles::heal(bool whole_tables) {
  for (const std::string& directory : {place_.directory, place_.copy}) {
    if (Status read = read_all_from_disk(directory); !read) return std::unexpected(read.error());
  }
  return TwinMender(*target(), place_, files_mutex_).heal(whole_tables);
}

Result<Mended> TwinFiles::check(const Pace& pace) {
  auto mended = TwinMender(*target(), place_, files_mutex_).check(pace);
  if (mended) mended_files_ += mended->size();
  return mended;
}

Mended TwinFiles::mend(bool always, std::string_view error) {
  constexpr int kRest = 10;  // times as long as a search in vain took
  using Clock = std::chrono::steady_clock;
  const std::lock_guard lock(mend_mutex_);
  const auto begun = Clock::now();
  if (begun < no_mend_before_ && !always) return {};
  auto mended = TwinMender(*target(), place_, files_mutex_)
                    .check([](std::uint64_t) { return true; }, table_named_in(error));
  if (mended) mended_files_ += mended->size();
  if (mended && !mended->empty()) return std::move(*mended);
  const auto ended = Clock::now();
  no_mend_before_ = ended + kRest * (ended - begun);
  return {};
}

bool TwinFiles::verify_table(const std::string& name) {
  TwinMender mender(*target(), place_, files_mutex_);
  return mender.is_intact(name) || (!mend(true, name).empty() && mender.is_intact(name));
}

IOStatus TwinFiles::open_both(Opening opening, const std::string& path, const FileOptions& options,
                              std::unique_ptr<rocksdb::FSWritableFile>* file,
                              IODebugContext* debug) {
  IOStatus status = (target()->*opening)(path, options, file, debug);
  const std::string name(place_.name(path));
  const TwinKind kind = place_.kind(name);
  if (!status.ok() || kind == TwinKind::kNone) return status;
  std::unique_ptr<rocksdb::FSWritableFile> second;
  status = (target()->*opening)(place_.second(name), options, &second, debug);
  if (!status.ok()) return status;
  if (kind == TwinKind::kTable) {
    *file = std::make_unique<TwinTable>(std::move(*file), std::move(second), *target(),
                                        place_.second(name));
  } else if (kind == TwinKind::kManifest) {
    *file = std::make_unique<TwinManifest>(std::move(*file), std::move(second));
  } else {
    *file = std::make_unique<TwinWal>(std::move(*file), std::move(second));
  }
  return status;
}

IOStatus TwinFiles::NewWritableFile(const std::string& path, const FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    IODebugContext* debug) {
  return open_both(&rocksdb::FileSystem::NewWritableFile, path, options, file, debug);
}

IOStatus TwinFiles::ReopenWritableFile(const std::string& path, const FileOptions& options,
                                       std::unique_ptr<rocksdb::FSWritableFile>* file,
                                       IODebugContext* debug) {
  return open_both(&rocksdb::FileSystem::ReopenWritableFile, path, options, file, debug);
}

IOStatus TwinFiles::ReuseWritableFile(const std::string& path, const std::string&,
                                      const FileOptions&, std::unique_ptr<rocksdb::FSWritableFile>*,
                                      IODebugContext*) {
  return IOStatus::NotSupported("WAL files cannot be reused: " + path);
}

IOStatus TwinFiles::NewDirectory(const std::string& path, const IOOptions& options,
                                 std::unique_ptr<rocksdb::FSDirectory>* directory,
                                 IODebugContext* debug) {
  IOStatus status = target()->NewDirectory(path, options, directory, debug);
  if (!status.ok() || (path != place_.directory && path != place_.directory + "/")) return status;
  std::unique_ptr<rocksdb::FSDirectory> second;
  status = target()->NewDirectory(place_.copy, options, &second, debug);
  if (status.ok()) {
    *directory = std::make_unique<TwinDirectory>(std::move(*directory), std::move(second));
  }
  return status;
}

// RocksDB writes CURRENT under another name first. Its repair puts aside what it gives up, which
// has no copy then.
IOStatus TwinFiles::RenameFile(const std::string& from, const std::string& to,
                               const IOOptions& options, IODebugContext* debug) {
  if (place_.kind(place_.name(to)) == TwinKind::kCurrent) {
    std::string contents;
    const auto read = rocksdb::ReadFileToString(target(), from, &contents);
    if (!read.ok()) return IOStatus::IOError(read.ToString());
    const Status put = put_file(*target(), place_.second("CURRENT"), contents);
    if (!put && put.error().code == ErrorCode::kDiskFull) {
      return IOStatus::NoSpace(put.error().message);
    }
    if (!put) return IOStatus::IOError(put.error().message);
  }
  IOStatus status = target()->RenameFile(from, to, options, debug);
  const std::string moved(place_.name(from));
  if (status.ok() && place_.kind(moved) != TwinKind::kNone) {
    for (const std::string& copy : {place_.second(moved), sum_path(place_.second(moved))})
      target()->DeleteFile(copy, options, debug).PermitUncheckedError();
  }
  return status;
}

IOStatus TwinFiles::DeleteFile(const std::string& path, const IOOptions& options,
                               IODebugContext* debug) {
  const std::string name(place_.name(path));
  const TwinKind kind = place_.kind(name);
  if (kind == TwinKind::kNone) return target()->DeleteFile(path, options, debug);
  const std::lock_guard lock(files_mutex_);
  // The second copy goes first: alone it would be taken for one whose first is missing.
  IOStatus status = target()->DeleteFile(place_.second(name), options, debug);
  if (!status.ok() && !is_gone(status)) return status;
  if (kind == TwinKind::kTable) {  // one that stays is removed at the next start
    target()->DeleteFile(sum_path(place_.second(name)), options, debug).PermitUncheckedError();
  }
  return target()->DeleteFile(path, options, debug);
}

IOStatus TwinFiles::NewLogger(const std::string& path, const IOOptions&,
                              std::shared_ptr<rocksdb::Logger>* log, IODebugContext*) {
  *log = open_log(path);
  return IOStatus::OK();
}

}  // namespace andyx::files
