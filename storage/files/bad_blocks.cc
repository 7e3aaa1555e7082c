#include "storage/files/bad_blocks.h"

#include <rocksdb/file_system.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <memory>
#include <thread>
#include <vector>

#include "storage/files/file_error.h"

namespace andyx::files {
namespace {

constexpr std::size_t kPieceBytes = 1 << 20;
constexpr std::size_t kBlockBytes = 4096;
constexpr int kTries = 5;
constexpr std::chrono::milliseconds kPause{40};

Result<std::size_t> read_at(const rocksdb::FSRandomAccessFile& file, std::uint64_t at,
                            std::span<char> to) {
  rocksdb::Slice got;
  const auto status = file.Read(at, to.size(), rocksdb::IOOptions(), &got, to.data(), nullptr);
  if (!status.ok()) return fail(ErrorCode::kIo, status.ToString());
  if (got.data() != to.data()) std::memmove(to.data(), got.data(), got.size());
  return got.size();
}

// Returns whether the disk delivers another part of the file than [from, to). Neither a cached page
// nor zeros prove that, because those can come from a hole.
bool reads_other_data(rocksdb::FSRandomAccessFile& file, std::uint64_t file_bytes,
                      std::uint64_t from, std::uint64_t to) {
  constexpr std::uint64_t kProbeBytes = 8, kSpreadProbes = 256;
  constexpr int kMaxFailedProbes = 6;
  file.InvalidateCache(0, 0).PermitUncheckedError();
  std::vector<std::uint64_t> positions{0, file_bytes - std::min(file_bytes, kProbeBytes),
                                       from - std::min(from, kBlockBytes), to + kBlockBytes};
  for (std::uint64_t probe = 1; probe < kSpreadProbes; ++probe)
    positions.push_back(file_bytes * probe / kSpreadProbes);
  for (int failures = 0; const std::uint64_t position : positions) {
    std::array<char, kProbeBytes> bytes{};
    const bool is_read = read_at(file, position, bytes).has_value();
    if (is_read && bytes != decltype(bytes){}) return true;
    if (!is_read && ++failures == kMaxFailedProbes) break;
  }
  return false;
}

Status write_zeros(rocksdb::FileSystem& fs, const std::string& path,
                   const std::vector<std::uint64_t>& blocks) {
  const rocksdb::IOOptions io;
  std::unique_ptr<rocksdb::FSRandomRWFile> file;
  auto status = fs.NewRandomRWFile(path, rocksdb::FileOptions(), &file, nullptr);
  const std::string zeros(kBlockBytes, '\0');  // whole blocks: a part would be read first
  for (const std::uint64_t at : blocks)
    if (status.ok()) status = file->Write(at, zeros, io, nullptr);
  if (status.ok()) status = file->Fsync(io, nullptr);
  if (status.ok()) status = file->Close(io, nullptr);
  return status.ok() ? Status() : file_error(status, "write unreadable blocks of " + path);
}

}  // namespace

bool is_media_error(std::string_view error) {
  return std::ranges::any_of(std::array{EIO, ENODATA, EBADMSG, EILSEQ, EUCLEAN},
                             [&](int number) { return error.contains(std::strerror(number)); });
}

Result<std::size_t> read_or_diagnose(rocksdb::FSRandomAccessFile& file, std::uint64_t file_bytes,
                                     std::uint64_t at, std::span<char> to) {
  bool is_bad_sector = true;
  for (int attempt = 1;; ++attempt) {
    auto read = read_at(file, at, to);
    if (read) return read;
    is_bad_sector = is_bad_sector && is_media_error(read.error().message) &&
                    reads_other_data(file, file_bytes, at, at + to.size());
    if (attempt == kTries)
      return fail(is_bad_sector ? ErrorCode::kCorrupt : ErrorCode::kIo, read.error().message);
    std::this_thread::sleep_for(kPause);
  }
}

Result<std::string> read_past_bad_blocks(rocksdb::FileSystem& fs, const std::string& path) {
  std::uint64_t size = 0;
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  auto status = fs.GetFileSize(path, rocksdb::IOOptions(), &size, nullptr);
  if (status.ok()) status = fs.NewRandomAccessFile(path, rocksdb::FileOptions(), &file, nullptr);
  if (!status.ok()) return file_error(status, "read " + path);
  std::string bytes(size, '\0');
  std::vector<std::uint64_t> bad;
  for (std::uint64_t piece = 0; piece < size; piece += kPieceBytes) {
    const std::uint64_t end = std::min<std::uint64_t>(size, piece + kPieceBytes);
    if (read_at(*file, piece, std::span(bytes).subspan(piece, end - piece))) continue;
    for (std::uint64_t at = piece; at < end; at += kBlockBytes) {
      const auto block =
          std::span(bytes).subspan(at, std::min<std::uint64_t>(kBlockBytes, end - at));
      const auto read = read_or_diagnose(*file, size, at, block);
      if (read) continue;
      if (read.error().code != ErrorCode::kCorrupt || bad.size() >= kMostBadBlocks)
        return fail(ErrorCode::kIo, "cannot read " + path + ": " + read.error().message);
      bad.push_back(at);
      std::ranges::fill(block, '\0');
    }
  }
  if (bad.empty()) return bytes;
  if (Status written = write_zeros(fs, path, bad); !written)
    return std::unexpected(written.error());
  return bytes;
}

}  // namespace andyx::files
