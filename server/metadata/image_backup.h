// An image as a backup file (protocol/batch/backup_file.h), and back. Pure.
#pragma once

#include <memory>

#include "protocol/batch/backup_file.h"
#include "server/core/metadata/command.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

SharedBytes backup_of(const Image& image, TimeUs created_us);

struct ImageBackup {
  BackupHead head;
  std::shared_ptr<const Image> image;
};
// kCorrupt: the file is damaged, or is not of the image that it says. kUnsupportedVersion: file or
// image are of a newer program. Copies `bytes` unless they are aligned as by malloc.
Result<ImageBackup> read_backup(ByteSpan bytes);

}  // namespace andyx::server
