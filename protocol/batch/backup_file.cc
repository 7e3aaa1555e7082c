#include "protocol/batch/backup_file.h"

#include <algorithm>
#include <cstring>
#include <string>

#include "protocol/base/count_text.h"
#include "protocol/batch/checksum.h"

namespace andyx {
namespace {

constexpr char kMagic[] = {'A', 'N', 'D', 'Y', 'X', 'M', 'D', '\n'};
constexpr std::uint32_t kFormat = 1;

// Little-endian, as every number here.
struct Head {
  char magic[8];
  std::uint32_t format;
  std::uint32_t zero;
  std::uint8_t cluster_id[16];
  std::uint64_t version;
  std::uint64_t image_hash;
  std::int64_t created_us;
  std::uint64_t image_bytes;
};
static_assert(sizeof(Head) == kBackupHeadBytes);
constexpr std::size_t kChecksumBytes = kBackupChecksumBytes;

}  // namespace

std::vector<std::uint8_t> encode_backup(const BackupHead& head, ByteSpan image) {
  std::vector<std::uint8_t> bytes(kBackupHeadBytes + image.size() + kChecksumBytes);
  std::ranges::copy(image, bytes.begin() + kBackupHeadBytes);
  complete_backup(head, bytes);
  return bytes;
}

void complete_backup(const BackupHead& head, std::span<std::uint8_t> file) {
  Head out{.magic = {},
           .format = kFormat,
           .zero = 0,
           .cluster_id = {},
           .version = head.version,
           .image_hash = head.image_hash,
           .created_us = head.created_us,
           .image_bytes = file.size() - kBackupHeadBytes - kChecksumBytes};
  std::memcpy(out.magic, kMagic, sizeof kMagic);
  std::ranges::copy(head.cluster_id, out.cluster_id);
  std::memcpy(file.data(), &out, sizeof out);
  const std::uint64_t checksum = batch::checksum64(file.first(file.size() - kChecksumBytes));
  std::memcpy(file.last(kChecksumBytes).data(), &checksum, kChecksumBytes);
}

Result<BackupFile> decode_backup(ByteSpan bytes) {
  Head head;
  if (bytes.size() < sizeof head + kChecksumBytes)
    return fail(ErrorCode::kCorrupt,
                "not a metadata backup: the file has only " + count_text(bytes.size(), "byte"),
                "Specify a complete metadata backup file.");
  std::memcpy(&head, bytes.data(), sizeof head);
  if (!std::ranges::equal(head.magic, kMagic))
    return fail(ErrorCode::kCorrupt, "not a metadata backup: wrong magic number",
                "Specify a metadata backup file.");
  if (head.format > kFormat && head.zero == 0) {
    return fail(ErrorCode::kUnsupportedVersion,
                "the backup has format " + std::to_string(head.format) +
                    ", but this version supports formats up to " + std::to_string(kFormat),
                "Use the version of Andy X that wrote the backup, or a later one.");
  }
  const std::size_t image_bytes = bytes.size() - sizeof head - kChecksumBytes;
  if (head.image_bytes != image_bytes) {
    return fail(ErrorCode::kCorrupt,
                "the backup is truncated or corrupt: it should contain " +
                    std::to_string(head.image_bytes) + " bytes of metadata, but contains " +
                    std::to_string(image_bytes),
                "Copy the file again, or use another backup.");
  }
  std::uint64_t checksum = 0;
  std::memcpy(&checksum, bytes.data() + bytes.size() - kChecksumBytes, kChecksumBytes);
  const bool whole = checksum == batch::checksum64(bytes.first(bytes.size() - kChecksumBytes));
  if (!whole || head.format != kFormat || head.zero != 0)
    return fail(ErrorCode::kCorrupt,
                "the backup is corrupt: its checksum does not match its content",
                "Copy the file again, or use another backup.");
  BackupFile file{.head = {.cluster_id = {},
                           .version = head.version,
                           .image_hash = head.image_hash,
                           .created_us = head.created_us},
                  .image = bytes.subspan(sizeof head, image_bytes)};
  std::ranges::copy(head.cluster_id, file.head.cluster_id.begin());
  return file;
}

}  // namespace andyx
