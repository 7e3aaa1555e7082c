#include "storage/data_directory.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <unistd.h>
#include <xxhash.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/text/encodings.h"
#include "protocol/text/numbers.h"
#include "storage/files/guarded_files.h"
#include "storage/files/page_cache.h"
#include "storage/files/twin_place.h"
#include "storage/files/twin_text.h"
#include "storage/files/whole_file.h"
#include "storage/rocksdb_error.h"

namespace andyx::storage {
namespace {

constexpr std::string_view kFormatWords = "andyx storage format ";

// Two lines that every version keeps: the version, and the checksum of the first line.
std::string format_text(int version) {
  const std::string line = std::string(kFormatWords) + std::to_string(version) + "\n";
  return line + to_hex(XXH3_64bits(line.data(), line.size()), 16) + "\n";
}

int version_of(std::string_view text) {
  return text.starts_with(kFormatWords) ? leading_number<int>(text.substr(kFormatWords.size())) : 0;
}

// A newer version may have more to say.
bool is_whole(std::string_view text) {
  const int version = version_of(text);
  const std::string known = format_text(version);
  return version > 0 && text.starts_with(known) &&
         (version > kFormatVersion || text.size() == known.size());
}

Status check_version(const std::string& path, int version) {
  if (version > kFormatVersion) {
    return fail(ErrorCode::kDataDirVersion,
                path + " was written in format " + std::to_string(version) +
                    ", but this version supports formats up to " + std::to_string(kFormatVersion),
                "Start the version that last ran on this directory, or a newer one.");
  }
  if (version < kOldestFormatVersion) {
    return fail(ErrorCode::kDataDirVersion,
                path + " was written in format " + std::to_string(version) +
                    ", but this version supports only formats " +
                    std::to_string(kOldestFormatVersion) + " to " + std::to_string(kFormatVersion),
                "To upgrade the directory, first start an older server that writes format " +
                    std::to_string(kOldestFormatVersion) + ".");
  }
  return {};
}

}  // namespace

std::optional<int> stored_format(const std::string& path) {
  const std::string file = path + "/FORMAT";
  for (const std::string& each : {file, files::copy_path(file)}) {
    std::string text;
    if (rocksdb::ReadFileToString(rocksdb::FileSystem::Default().get(), each, &text).ok() &&
        is_whole(text))
      return version_of(text);
  }
  return std::nullopt;
}

Status check_format(const std::string& path) {
  const auto version = stored_format(path);
  return version ? check_version(path, *version) : Status{};
}

DataDirectory::DataDirectory(std::shared_ptr<rocksdb::FileSystem> fs, std::string path)
    : fs_(std::move(fs)), path_(std::move(path)) {}

void DataDirectory::unlock() {
  if (lock_ == nullptr) return;
  fs_->UnlockFile(std::exchange(lock_, nullptr), rocksdb::IOOptions(), nullptr)
      .PermitUncheckedError();
}

Result<std::unique_ptr<DataDirectory>> DataDirectory::open(std::shared_ptr<rocksdb::FileSystem> fs,
                                                           const std::string& path) {
  // This comes first, because locking can create a file, and read_format() repairs the mirror.
  ANDYX_TRY(check_format(path));
  const rocksdb::IOOptions io;
  if (Status made = files::make_directory(*fs, path); !made) return std::unexpected(made.error());
  std::unique_ptr<DataDirectory> directory(new DataDirectory(std::move(fs), path));
  const auto locked = directory->fs_->LockFile(path + "/LOCK", io, &directory->lock_, nullptr);
  if (!locked.ok()) {
    directory->lock_ = nullptr;
    if (::access(path.c_str(), W_OK) != 0) {
      return fail(ErrorCode::kIo,
                  "cannot write to the data directory " + path + ": " + std::strerror(errno),
                  "Check the directory's owner and permissions, and that its file system "
                  "is not read-only.");
    }
    // As on a file system that has turned read-only after an error, which access() may not tell.
    if (locked.ToString().contains("while open")) {
      return fail(ErrorCode::kIo,
                  "cannot write to the data directory " + path + ": " + locked.ToString(),
                  "Check the directory's owner and permissions, and that its file system "
                  "is not read-only.");
    }
    return fail(
        ErrorCode::kDataDirLocked,
        "the data directory " + path + " is in use by another process: " + locked.ToString());
  }
  Status read = files::read_from_disk(directory->watermark_path());
  if (read) read = files::read_all_from_disk(path + "/copy");
  if (read) read = files::read_all_from_disk(directory->database_path());
  if (!read) return std::unexpected(read.error());
  if (Status format = directory->read_format(); !format) return std::unexpected(format.error());
  return directory;
}

Status DataDirectory::read_format() {
  const std::string file = path_ + "/FORMAT";
  const auto found = files::read_twin_text(*fs_, file, files::copy_path(file), is_whole, mended_);
  if (!found) return std::unexpected(found.error());
  if (!*found) return {};
  const std::string& text = **found;
  if (!is_whole(text)) {
    return fail(ErrorCode::kCorrupt, file + " and its mirror are both corrupt");
  }
  ANDYX_TRY(check_version(path_, version_of(text)));
  format_ = version_of(text);
  return {};
}

Status DataDirectory::raise_format(Format format) {
  const int version = std::to_underlying(format);
  if (version <= format_) return {};
  const std::string file = path_ + "/FORMAT";
  ANDYX_TRY(files::write_twin_text(*fs_, file, files::copy_path(file), format_text(version)));
  format_ = version;
  return {};
}

Status DataDirectory::sync_directory(const std::string& path) {
  const rocksdb::IOOptions io;
  std::unique_ptr<rocksdb::FSDirectory> directory;
  auto status = fs_->NewDirectory(path, io, &directory, nullptr);
  if (status.ok()) status = directory->Fsync(io, nullptr);
  if (!status.ok()) return rocksdb_error(status, "sync the directory " + path);
  return {};
}

Status DataDirectory::sync() { return sync_directory(path_); }

void DataDirectory::remove_cut_file(const std::string& name) {
  // One that stays says too much, and does no harm.
  fs_->DeleteFile(path_ + "/cut/" + name, rocksdb::IOOptions(), nullptr).PermitUncheckedError();
}

Result<bool> DataDirectory::remove_saved_files(TimeUs until_us, std::uint64_t& freed_bytes) {
  const rocksdb::IOOptions io;
  bool others_remain = false;
  for (const std::string& folder : {path_ + "/cut/", database_path() + "/lost/"}) {
    std::vector<std::string> names;
    const auto listed = fs_->GetChildren(folder, io, &names, nullptr);
    if (listed.IsNotFound()) continue;
    if (!listed.ok()) return rocksdb_error(listed, "list " + folder);
    for (const std::string& name : names) {
      const std::string file = folder + name;
      std::uint64_t written_s = 0, bytes = 0;
      auto status = fs_->GetFileModificationTime(file, io, &written_s, nullptr);
      if (status.ok() && std::cmp_greater(written_s, until_us / 1'000'000)) {
        others_remain = true;
        continue;
      }
      if (status.ok()) status = fs_->GetFileSize(file, io, &bytes, nullptr);
      if (status.ok()) status = fs_->DeleteFile(file, io, nullptr);
      if (!status.ok() && !status.IsPathNotFound()) return rocksdb_error(status, "delete " + file);
      freed_bytes += bytes;
    }
    ANDYX_TRY(sync_directory(folder.substr(0, folder.size() - 1)));
  }
  return others_remain;
}

Status DataDirectory::sync_segment_names() {
  ANDYX_TRY(sync_directory(segments_path()));
  return sync_directory(database_path());
}

Result<std::unique_ptr<CutFile>> DataDirectory::create_cut_file(const std::string& name) {
  const std::string folder = path_ + "/cut";
  const auto made = fs_->CreateDirIfMissing(folder, rocksdb::IOOptions(), nullptr);
  if (!made.ok()) return rocksdb_error(made, "create " + folder);
  std::unique_ptr<rocksdb::FSWritableFile> file;
  const auto opened =
      fs_->NewWritableFile(folder + "/" + name, rocksdb::FileOptions(), &file, nullptr);
  if (!opened.ok()) return rocksdb_error(opened, "create " + folder + "/" + name);
  return std::unique_ptr<CutFile>(new CutFile(*this, folder + "/" + name, std::move(file)));
}

CutFile::CutFile(DataDirectory& directory, std::string path,
                 std::unique_ptr<rocksdb::FSWritableFile> file)
    : directory_(directory), path_(std::move(path)), file_(std::move(file)) {}

CutFile::~CutFile() {
  if (finished_) return;
  file_.reset();
  directory_.fs_->DeleteFile(path_, rocksdb::IOOptions(), nullptr).PermitUncheckedError();
}

Status CutFile::append(ByteSpan bytes) {
  const rocksdb::Slice slice(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  const auto status = file_->Append(slice, rocksdb::IOOptions(), nullptr);
  if (!status.ok()) return rocksdb_error(status, "write " + path_);
  return {};
}

Status CutFile::finish() {
  const rocksdb::IOOptions io;
  auto status = file_->Sync(io, nullptr);
  if (status.ok()) status = file_->Close(io, nullptr);
  if (!status.ok()) return rocksdb_error(status, "sync " + path_);
  finished_ = true;
  if (Status synced = directory_.sync_directory(directory_.path_ + "/cut"); !synced) return synced;
  return directory_.sync();
}

// RocksDB's own file system multiplies by f_bsize. Others, those of tests, know their own disk.
Result<std::uint64_t> DataDirectory::free_bytes() const {
  const bool is_guarded = fs_->IsInstanceOf(files::GuardedFiles::kName);
  if ((is_guarded ? fs_->Inner() : fs_.get()) == rocksdb::FileSystem::Default().get()) {
    struct statvfs disk;
    if (::statvfs(path_.c_str(), &disk) != 0) {
      return fail(ErrorCode::kIo,
                  "cannot determine the free space of " + path_ + ": " + std::strerror(errno));
    }
    return available_bytes(disk);
  }
  std::uint64_t free = 0;
  const auto status = fs_->GetFreeSpace(path_, rocksdb::IOOptions(), &free, nullptr);
  if (!status.ok()) return rocksdb_error(status, "determine the free space of " + path_);
  return free;
}

}  // namespace andyx::storage
