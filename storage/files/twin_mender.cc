#include "storage/files/twin_mender.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <tuple>
#include <utility>

#include "protocol/base/count_text.h"
#include "protocol/base/try.h"
#include "storage/files/file_error.h"
#include "storage/files/whole_file.h"

namespace andyx::files {
namespace {

constexpr std::size_t kMendedBytes = 1 << 20;
constexpr std::uint64_t kEndBytes = 1 << 20;  // footer, index and properties of a table lie there
constexpr std::size_t kPatchBytes = 4096;     // what a disk loses at once
constexpr std::uint64_t kAll = ~std::uint64_t{0};

bool clean(const Walked& walked) { return !walked.damaged() && !walked.torn(); }

}  // namespace

void TwinMender::note(const std::string& path, const std::string& what) {
  mended_.push_back(path + " " + what);
}

bool TwinMender::exists(const std::string& path) const {
  return fs_.FileExists(path, rocksdb::IOOptions(), nullptr).ok();
}

std::optional<std::uint64_t> TwinMender::size_of(const std::string& path) const {
  std::uint64_t size = 0;
  const auto status = fs_.GetFileSize(path, rocksdb::IOOptions(), &size, nullptr);
  return status.ok() ? std::optional(size) : std::nullopt;
}

Result<std::set<std::string>> TwinMender::names(TwinKind kind) const {
  std::set<std::string> out;
  for (const std::string& directory : {place_.directory, place_.copy}) {
    std::vector<std::string> found;
    const auto listed = fs_.GetChildren(directory, rocksdb::IOOptions(), &found, nullptr);
    if (!listed.ok()) return file_error(listed, "list " + directory);
    for (std::string& name : found) {
      if (place_.kind(name) == kind) out.insert(std::move(name));
    }
  }
  return out;
}

Status TwinMender::remove_leftovers() {
  const rocksdb::IOOptions io;
  for (const std::string& directory : {place_.directory, place_.copy}) {
    std::vector<std::string> found;
    const auto listed = fs_.GetChildren(directory, io, &found, nullptr);
    if (!listed.ok()) return file_error(listed, "list " + directory);
    for (const std::string& name : found) {
      const std::string table = name.ends_with(kSumEnding)
                                    ? name.substr(0, name.size() - kSumEnding.size())
                                    : std::string();
      const bool orphan =
          !table.empty() && !exists(place_.first(table)) && !exists(place_.second(table));
      if (!orphan && !name.ends_with(kFreshEnding)) continue;
      fs_.DeleteFile(directory + "/" + name, io, nullptr).PermitUncheckedError();
    }
    if (directory == place_.copy) {
      had_copies_ = std::ranges::any_of(
          found, [&](const std::string& name) { return place_.kind(name) != TwinKind::kNone; });
    }
  }
  return {};
}

Result<Mended> TwinMender::heal(bool whole_tables) {
  Status status = make_directory(fs_, place_.directory);
  if (status) status = make_directory(fs_, place_.copy);
  if (status) status = remove_leftovers();
  for (const TwinKind kind : {TwinKind::kManifest, TwinKind::kWal}) {
    if (!status) break;
    const auto found = names(kind);
    if (!found) return std::unexpected(found.error());
    for (const std::string& name : *found) {
      if (status) status = heal_records(name, kind == TwinKind::kManifest);
    }
  }
  if (status) status = heal_tables(whole_tables);
  if (status) status = heal_current();
  if (!status) return std::unexpected(status.error());
  if (first_copies_ > 0) {
    note(place_.copy, "now contains mirrors of " + count_text(first_copies_, "file") + " in " +
                          place_.directory);
  }
  return std::move(mended_);
}

Status TwinMender::replace(const std::string& from, const std::string& to, std::uint64_t bytes) {
  const bool missing = !exists(to);
  const Status copied = copy_file(fs_, from, to, bytes);
  if (!copied) return copied;
  if (missing && !had_copies_ && to.starts_with(place_.copy + "/")) {
    ++first_copies_;
  } else {
    note(to, missing ? "was missing" : "was corrupt or truncated");
  }
  return {};
}

// --- MANIFEST and WAL

TwinMender::Copy TwinMender::look_at(std::string path) const {
  Copy copy{.path = std::move(path), .exists = false, .walked = {}};
  copy.exists = exists(copy.path);
  if (!copy.exists) return copy;
  if (auto walked = walk_records(fs_, copy.path, {}, true)) copy.walked = std::move(*walked);
  return copy;
}

// Both copies hold all that was synced: the one whose records are whole for longer has all that the
// other has.
Status TwinMender::heal_records(const std::string& name, bool manifest) {
  Copy best = look_at(place_.first(name)), other = look_at(place_.second(name));
  if (best.walked.damaged() && other.walked.damaged()) {  // not in the same places, perhaps
    for (std::size_t before = mended_.size() + 1; before != mended_.size();) {
      before = mended_.size();
      if (Status checked = check_records(name); !checked) return checked;
    }
    best = look_at(place_.first(name));
    other = look_at(place_.second(name));
  }
  const auto rank = [](const Copy& copy) {
    return std::tuple(copy.exists, copy.walked.whole_bytes, clean(copy.walked));
  };
  if (rank(other) > rank(best)) std::swap(best, other);
  // An unreadable copy looks empty, and only a readable one may decide where both end.
  if (!other.exists && size_of(best.path) != best.walked.file_bytes)
    return fail(ErrorCode::kIo, "cannot read " + best.path + ", which has no mirror");
  const bool ends = !best.walked.damaged() && (!manifest || ends_like_power_failure(best.walked));
  if (!ends && !(manifest && other.exists && clean(other.walked))) {
    // The end of a WAL is RocksDB's to find, and its owner knows how much there must be.
    if (manifest) damaged_manifests_.insert(name);
    return {};
  }
  const std::uint64_t end = best.walked.whole_bytes;
  for (const Copy* copy : {&best, &other}) {
    Status done;
    if (!copy->exists || copy->walked.whole_bytes < end) {
      done = replace(best.path, copy->path, end);
    } else if (copy->walked.file_bytes > end) {  // with what was never synced
      done = copy_file(fs_, copy->path, copy->path, end);
    }
    if (!done) return done;
  }
  return {};
}

// --- CURRENT

std::string TwinMender::manifest_named_by(const std::string& current) const {
  std::string name;
  if (!rocksdb::ReadFileToString(&fs_, current, &name).ok() || !name.ends_with('\n')) return {};
  name.pop_back();
  const bool there = place_.kind(name) == TwinKind::kManifest && exists(place_.first(name));
  return there ? name : std::string();
}

Status TwinMender::heal_current() {
  const std::string first = place_.first("CURRENT"), second = place_.second("CURRENT");
  const std::string manifests[] = {manifest_named_by(first), manifest_named_by(second)};
  const auto by_number = [](const std::string& name) { return std::pair(name.size(), name); };
  // Two that are there: the newer one was durable before anything named it.
  std::string newest = std::ranges::max(manifests, {}, by_number);
  if (newest.empty()) {
    const auto found = names(TwinKind::kManifest);
    if (!found) return std::unexpected(found.error());
    for (const std::string& name : *found) {
      const bool has_records = look_at(place_.first(name)).walked.whole_bytes > 0;
      if (has_records && by_number(name) > by_number(newest)) newest = name;
    }
  }
  if (newest.empty()) return {};  // a new database
  if (damaged_manifests_.contains(newest)) {
    return fail(ErrorCode::kCorrupt, place_.first(newest) + " is corrupt, and so is its mirror " +
                                         place_.second(newest));
  }
  const std::string paths[] = {first, second};
  for (std::size_t i = 0; i < 2; ++i) {
    if (manifests[i] == newest) continue;
    if (Status put = put_file(fs_, paths[i], newest + "\n"); !put) return put;
    if (had_copies_ || i == 0) note(paths[i], "was missing or corrupt");
  }
  return {};
}

// --- tables

std::optional<TableSum> TwinMender::sum_of(const std::string& path, const Pace& pace) {
  if (stopped_) return std::nullopt;
  TableSummer summer;
  const Status read = read_file(
      fs_, path, kMendedBytes,
      [&](std::string_view piece) {
        summer.add(piece);
        stopped_ = pace && !pace(piece.size());
        return !stopped_;
      },
      pace != nullptr);
  return read && !stopped_ ? std::optional(summer.sum()) : std::nullopt;
}

bool TwinMender::ends_agree(const std::string& name, std::uint64_t size) const {
  std::string ends[2];
  const std::string paths[] = {place_.first(name), place_.second(name)};
  for (std::size_t i = 0; i < 2; ++i) {
    if (size_of(paths[i]) != size) return false;
    ends[i].resize(std::min(size, kEndBytes));
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    rocksdb::Slice read;
    auto status = fs_.NewRandomAccessFile(paths[i], rocksdb::FileOptions(), &file, nullptr);
    if (status.ok()) {
      status = file->Read(size - ends[i].size(), ends[i].size(), rocksdb::IOOptions(), &read,
                          ends[i].data(), nullptr);
    }
    if (!status.ok() || read.size() != ends[i].size()) return false;
  }
  return ends[0] == ends[1];
}

// By the checksums that RocksDB has put into it. For tables without a checksum of ours.
bool TwinMender::whole_for_rocksdb(const std::string& path) const {
  const std::unique_ptr<rocksdb::Env> env =
      rocksdb::NewCompositeEnv(std::shared_ptr<rocksdb::FileSystem>(std::shared_ptr<void>(), &fs_));
  rocksdb::Options options;
  options.env = env.get();
  rocksdb::SstFileReader reader(options);
  return reader.Open(path).ok() && reader.VerifyChecksum().ok();
}

Status TwinMender::heal_tables(bool whole) {
  const auto found = names(TwinKind::kTable);
  ANDYX_TRY(found);
  std::vector<std::string> tables(found->begin(), found->end());
  std::ranges::stable_sort(tables, {}, &std::string::size);  // by number
  std::size_t newer = tables.size();
  for (const std::string& name : tables) {
    const bool is_old = --newer >= place_.compared_tables && !whole;
    const auto sum = is_old ? read_sum(fs_, place_.second(name)) : std::nullopt;
    if (sum && size_of(place_.first(name)) == sum->size &&
        size_of(place_.second(name)) == sum->size)
      continue;
    ANDYX_TRY(heal_table(name, whole));
  }
  return {};
}

Status TwinMender::heal_table(const std::string& name, bool whole) {
  const std::string first = place_.first(name), second = place_.second(name);
  const auto sum = read_sum(fs_, second);
  if (sum && !whole && ends_agree(name, sum->size)) return {};
  const auto first_sum = sum_of(first, {}), second_sum = sum_of(second, {});
  if (sum && first_sum == sum && second_sum == sum) return {};
  const bool same = first_sum && first_sum == second_sum;
  const bool second_right = sum && second_sum == sum;
  const bool take_first =
      same || (sum && first_sum == sum) || (!second_right && first_sum && whole_for_rocksdb(first));
  const bool take_second = !take_first && second_sum && (second_right || whole_for_rocksdb(second));
  // Neither: RocksDB never finished it, and removes it; or it will say what is damaged.
  if (!take_first && !take_second) return {};
  if (!same) {
    const Status replaced =
        take_first ? replace(first, second, kAll) : replace(second, first, kAll);
    if (!replaced && take_first && replaced.error().code == ErrorCode::kDiskFull) {
      note(first, "has no mirror because the disk is full");
      return {};
    }
    if (!replaced) return replaced;
  }
  const TableSum right = take_first ? *first_sum : *second_sum;
  if (right == sum) return {};
  const auto written = write_sum(fs_, second, right);
  return written.ok() ? Status() : file_error(written, "write " + sum_path(second));
}

// --- while RocksDB is open

bool TwinMender::is_intact(const std::string& table) {
  const auto sum = read_sum(fs_, place_.second(table));
  return sum && sum_of(place_.first(table), {}) == sum;
}

Result<Mended> TwinMender::check(const Pace& pace, const std::string& only_table) {
  if (!only_table.empty()) {
    ANDYX_TRY(check_table(only_table, pace));
    return std::move(mended_);
  }
  const auto tables = names(TwinKind::kTable);
  if (!tables) return std::unexpected(tables.error());
  for (const std::string& name : *tables) {
    if (stopped_) break;
    if (Status checked = check_table(name, pace); !checked) return std::unexpected(checked.error());
  }
  for (const TwinKind kind : {TwinKind::kManifest, TwinKind::kWal}) {
    const auto logs = names(kind);
    if (!logs) return std::unexpected(logs.error());
    for (const std::string& name : *logs) {
      if (stopped_) break;
      if (Status checked = check_records(name); !checked) return std::unexpected(checked.error());
    }
  }
  return std::move(mended_);
}

// One without a checksum is being written, or waits for the next start.
Status TwinMender::check_table(const std::string& name, const Pace& pace) {
  const std::string first = place_.first(name), second = place_.second(name);
  const auto sum = read_sum(fs_, second);
  if (!sum) return {};
  const bool first_whole = sum_of(first, pace) == sum, second_whole = sum_of(second, pace) == sum;
  if (stopped_ || first_whole == second_whole) return {};
  const std::string& from = first_whole ? first : second;
  const std::string& to = first_whole ? second : first;
  const std::lock_guard lock(files_);
  if (!exists(from)) return {};  // deleted meanwhile
  // RocksDB may hold the damaged file open: what is right has to come into that one.
  const auto size = size_of(to);
  if (size && *size <= sum->size && patch(from, to, {0, sum->size}) && sum_of(to, {}) == sum) {
    note(to, "was corrupt and has been repaired in place");
    return {};
  }
  return replace(from, to, kAll);
}

// Places between whole records only: the end of a file that is being written is for the next start.
Status TwinMender::check_records(const std::string& name) {
  const std::lock_guard lock(files_);
  const Copy copies[] = {look_at(place_.first(name)), look_at(place_.second(name))};
  for (std::size_t i = 0; i < 2; ++i) {
    const Copy& damaged = copies[i];
    const Copy& other = copies[1 - i];
    for (const Stretch& stretch : damaged.walked.damages) {
      if (other.walked.whole_bytes < stretch.end) break;
      if (Status patched = patch(other.path, damaged.path, stretch); !patched) return patched;
      note(damaged.path, "was corrupt and has been repaired in place");
    }
  }
  return {};
}

Status TwinMender::patch(const std::string& from, const std::string& to, Stretch stretch) {
  const rocksdb::IOOptions io;
  std::unique_ptr<rocksdb::FSRandomAccessFile> right;
  std::unique_ptr<rocksdb::FSRandomRWFile> wrong;
  auto status = fs_.NewRandomAccessFile(from, rocksdb::FileOptions(), &right, nullptr);
  if (status.ok()) status = fs_.NewRandomRWFile(to, rocksdb::FileOptions(), &wrong, nullptr);
  std::string here(kPatchBytes, '\0'), there(kPatchBytes, '\0');
  for (std::uint64_t at = stretch.begin; status.ok() && at < stretch.end; at += kPatchBytes) {
    const std::size_t size = std::min<std::uint64_t>(kPatchBytes, stretch.end - at);
    rocksdb::Slice good, bad;
    status = right->Read(at, size, io, &good, here.data(), nullptr);
    if (!status.ok()) break;
    // A sector that cannot be read is written, too: the disk gives it another place.
    const bool read = wrong->Read(at, size, io, &bad, there.data(), nullptr).ok();
    if (!read || good != bad) status = wrong->Write(at, good, io, nullptr);
  }
  if (status.ok()) status = wrong->Fsync(io, nullptr);
  if (status.ok()) status = wrong->Close(io, nullptr);
  if (!status.ok()) return file_error(status, "repair " + to + " from " + from);
  return {};
}

}  // namespace andyx::files
