#include "server/base/disk_trial.h"

#include <filesystem>
#include <fstream>
#include <mutex>
#include <system_error>

#include "protocol/base/durable_file.h"
#include "protocol/net/threads.h"
#include "storage/files/page_cache.h"

namespace andyx::server {
namespace {

constexpr std::size_t kBytes = 64 << 10;

}  // namespace

Status try_disk(const std::string& path) {
  const std::string written(kBytes, 'a');
  if (Status replaced = replace_file(path, written); !replaced) return replaced;
  if (Status fresh = files::read_from_disk(path); !fresh) return fresh;
  std::ifstream file(path, std::ios::binary);
  const std::string read{std::istreambuf_iterator<char>(file), {}};
  std::error_code error;
  std::filesystem::remove(path, error);
  if (read != written)
    return fail(ErrorCode::kIo, path + " differs from what was just written to it");
  return {};
}

struct DiskTrial::Shared {
  mutable std::mutex mutex;
  std::optional<Status> outcome;
};

std::unique_ptr<DiskTrial> DiskTrial::begin(std::function<Status()> attempt) {
  auto trial = std::make_unique<DiskTrial>();
  trial->shared_ = std::make_shared<Shared>();
  net::Thread([shared = trial->shared_, run = std::move(attempt)] {
    Status outcome = run();
    const std::lock_guard lock(shared->mutex);
    shared->outcome = std::move(outcome);
  }).detach();
  return trial;
}

std::optional<Status> DiskTrial::outcome() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->outcome;
}

}  // namespace andyx::server
