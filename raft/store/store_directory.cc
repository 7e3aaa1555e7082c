#include "raft/store/store_directory.h"

#include <rocksdb/file_system.h>
#include <xxhash.h>

#include <algorithm>
#include <cstdio>
#include <vector>

#include "protocol/text/encodings.h"
#include "protocol/text/numbers.h"
#include "raft/store/store_error.h"
#include "raft/store/watermark.h"
#include "storage/files/page_cache.h"
#include "storage/files/twin_text.h"
#include "storage/files/whole_file.h"

namespace andyx::raft {
namespace {

constexpr std::string_view kFormatWords = "andyx raft store format ";

std::string checksum_line(const std::string& text) {
  return to_hex(XXH3_64bits(text.data(), text.size()), 16) + "\n";
}

// Two lines that every version keeps: the version, and the checksum of that line.
std::string version_lines(int version) {
  const std::string line = std::string(kFormatWords) + std::to_string(version) + "\n";
  return line + checksum_line(line);
}

std::string format_text(const StoreIdentity& identity) {
  const std::string text = version_lines(kStoreFormat) + "cluster " + identity.cluster_id +
                           "\npeer " + std::to_string(identity.peer) + "\ndisk " +
                           identity.disk_id + "\n";
  return text + checksum_line(text);
}

// Of any version: what stands before the last line is what that has the checksum of.
bool is_whole(std::string_view text) {
  const std::size_t end = text.find_last_of('\n', text.empty() ? 0 : text.size() - 2);
  const std::string signed_text(text.substr(0, end == std::string_view::npos ? 0 : end + 1));
  return text == signed_text + checksum_line(signed_text);
}

int version_of(std::string_view text) {
  return text.starts_with(kFormatWords) ? leading_number<int>(text.substr(kFormatWords.size())) : 0;
}

bool is_newer(std::string_view text) {
  const int version = version_of(text);
  return version > kStoreFormat && text.starts_with(version_lines(version));
}

std::string line_of(std::string_view text, std::string_view word) {
  const std::size_t at = text.find("\n" + std::string(word) + " ");
  if (at == std::string_view::npos) return {};
  const std::string_view rest = text.substr(at + word.size() + 2);
  return std::string(rest.substr(0, rest.find('\n')));
}

std::string name_of(const std::string& cluster, const std::string& peer, const std::string& disk) {
  return "peer " + peer + " of cluster '" + cluster + "' on disk '" + disk + "'";
}

bool printable(const std::string& id) {
  return !id.empty() && id.size() <= 256 &&
         std::ranges::all_of(id, [](char c) { return static_cast<unsigned char>(c) >= ' '; });
}

}  // namespace

std::optional<StoreIdentity> read_store_identity(const std::string& path) {
  for (const std::string& folder : {path, files::copy_path(path)}) {
    std::string text;
    const auto read =
        rocksdb::ReadFileToString(rocksdb::FileSystem::Default().get(), folder + "/FORMAT", &text);
    if (read.ok() && is_whole(text))
      return StoreIdentity{line_of(text, "cluster"), leading_number<PeerId>(line_of(text, "peer")),
                           line_of(text, "disk")};
  }
  return std::nullopt;
}

StoreDirectory::StoreDirectory(std::shared_ptr<rocksdb::FileSystem> fs, const StoreOptions& options)
    : fs_(std::move(fs)),
      path_(options.path),
      copy_(files::copy_path(options.path)),
      identity_(options.identity) {}

StoreDirectory::~StoreDirectory() {
  if (lock_ == nullptr) return;
  fs_->UnlockFile(lock_, rocksdb::IOOptions(), nullptr).PermitUncheckedError();
}

Result<std::unique_ptr<StoreDirectory>> StoreDirectory::open(
    std::shared_ptr<rocksdb::FileSystem> fs, const StoreOptions& options) {
  const StoreIdentity& identity = options.identity;
  if (options.path.empty() || identity.peer == kNone || is_storage_thread(identity.peer) ||
      !printable(identity.cluster_id) || !printable(identity.disk_id)) {
    return fail(ErrorCode::kBadArgument,
                "a Raft store requires a path, a cluster id, a peer id and a disk id",
                "Specify all four. The cluster id and the disk id must have 1 to 256 "
                "characters and no control characters.");
  }
  std::unique_ptr<StoreDirectory> directory(new StoreDirectory(std::move(fs), options));
  rocksdb::FileSystem& files = *directory->fs_;
  directory->had_copies_ = directory->exists(directory->database().copy);
  for (const std::string& path : {directory->path_, directory->copy_}) {
    if (Status made = files::make_directory(files, path); !made) return store_error(made.error());
  }
  if (Status locked = directory->lock(); !locked) return std::unexpected(locked.error());
  for (const std::string& path : {directory->path_, directory->copy_}) {
    if (Status read = files::read_all_from_disk(path); !read) return store_error(read.error());
  }
  if (Status format = directory->read_format(); !format) return std::unexpected(format.error());
  return directory;
}

Status StoreDirectory::lock() {
  const auto locked = fs_->LockFile(path_ + "/LOCK", rocksdb::IOOptions(), &lock_, nullptr);
  if (locked.ok()) return {};
  lock_ = nullptr;
  return fail(ErrorCode::kDataDirLocked,
              "the Raft store " + path_ + " is in use by another process: " + locked.ToString());
}

bool StoreDirectory::exists(const std::string& path) const {
  return !fs_->FileExists(path, rocksdb::IOOptions(), nullptr).IsNotFound();
}

Status StoreDirectory::read_format() {
  const std::string file = path_ + "/FORMAT";
  const auto found = files::read_twin_text(
      *fs_, file, copy_ + "/FORMAT",
      [](std::string_view text) { return is_newer(text) || is_whole(text); }, mended_);
  if (!found) return store_error(found.error());
  if (!*found) return {};
  const std::string& text = **found;
  if (is_newer(text)) {
    return fail(ErrorCode::kDataDirVersion,
                path_ + " was written in format " + std::to_string(version_of(text)) +
                    ", but this version supports formats up to " + std::to_string(kStoreFormat));
  }
  if (version_of(text) <= 0 || !is_whole(text)) {
    return fail(ErrorCode::kCorrupt, file + " and its mirror are both corrupt. " + kRejoin);
  }
  formatted_ = true;
  if (text == format_text(identity_)) return {};
  return fail(ErrorCode::kBadArgument,
              "the Raft store " + path_ + " belongs to " +
                  name_of(line_of(text, "cluster"), line_of(text, "peer"), line_of(text, "disk")) +
                  ", but was opened as " +
                  name_of(identity_.cluster_id, std::to_string(identity_.peer), identity_.disk_id),
              "Start the node with its own data directory and node id.");
}

// The watermark is made before the database and gets its first mark after it.
Status StoreDirectory::clear() {
  const files::TwinPlace place = database();
  bool promised = exists(place.first("CURRENT")) || exists(place.second("CURRENT"));
  if (exists(watermark_path())) {
    auto watermark = Watermark::open(*fs_, watermark_path());
    if (!watermark) return std::unexpected(watermark.error());
    const auto newest = (*watermark)->load();
    if (!newest) return std::unexpected(newest.error());
    promised = newest->mark.state.round > 1;
  }
  if (promised) {
    return fail(ErrorCode::kCorrupt,
                path_ + "/FORMAT is missing, although the store has been used. " + kRejoin);
  }
  const rocksdb::IOOptions io;
  for (const std::string& directory : {place.directory, place.copy}) {
    std::vector<std::string> names;
    fs_->GetChildren(directory, io, &names, nullptr).PermitUncheckedError();
    for (const std::string& name : names) {
      if (name == "." || name == "..") continue;
      const auto removed = fs_->DeleteFile(directory + "/" + name, io, nullptr);
      if (!removed.ok()) return store_error(removed, "remove " + directory + "/" + name);
    }
  }
  return {};
}

Status StoreDirectory::mark_formatted() {
  const Status written =
      files::write_twin_text(*fs_, path_ + "/FORMAT", copy_ + "/FORMAT", format_text(identity_));
  formatted_ = written.has_value();
  return written ? written : store_error(written.error());
}

Status StoreDirectory::sync() {
  const Status synced = files::sync_directory(*fs_, copy_);
  return synced ? files::sync_directory(*fs_, path_) : store_error(synced.error());
}

}  // namespace andyx::raft
