#include "server/app/temporary_directory.h"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "server/base/log.h"

namespace andyx::server {

Result<std::unique_ptr<TemporaryDirectory>> TemporaryDirectory::create() {
  const char* variable = std::getenv("TMPDIR");
  const std::string parent = variable != nullptr && *variable != '\0' ? variable : "/tmp";
  std::string path = parent + "/andyx-dev-XXXXXX";
  if (::mkdtemp(path.data()) == nullptr) {
    const std::string reason = std::strerror(errno);
    return fail(ErrorCode::kIo, "cannot create a temporary directory in " + parent + ": " + reason,
                "Set TMPDIR to a writable directory, or specify --data-dir.");
  }
  return std::unique_ptr<TemporaryDirectory>(new TemporaryDirectory(std::move(path)));
}

TemporaryDirectory::~TemporaryDirectory() {
  std::error_code error;
  std::filesystem::remove_all(path_, error);
  if (error) {
    log::warn("could not delete the temporary data directory",
              {{"directory", path_}, {"message", error.message()}});
  }
}

}  // namespace andyx::server
