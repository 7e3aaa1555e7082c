#include "tests/storage/support/read_hook.h"

#include <pthread.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

namespace andyx::storage::test {
namespace {

class File final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  File(std::unique_ptr<rocksdb::FSRandomAccessFile> file, ReadHook& hook, std::string path)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), hook_(hook), path_(std::move(path)) {}
  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    hook_.on_read(path_);
    hook_.on_request(path_, size);
    const bool is_bad = hook_.bad_position >= offset && hook_.bad_position < offset + size;
    if (is_bad || hook_.fails(path_)) return rocksdb::IOStatus::IOError(std::strerror(EIO));
    return FSRandomAccessFileOwnerWrapper::Read(offset, size, options, result, scratch, debug);
  }
  rocksdb::IOStatus Prefetch(std::uint64_t offset, std::size_t size,
                             const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
    hook_.on_request(path_, size);
    return FSRandomAccessFileOwnerWrapper::Prefetch(offset, size, options, debug);
  }

 private:
  ReadHook& hook_;
  const std::string path_;
};

}  // namespace

ReadHook::ReadHook() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}

const char* ReadHook::Name() const { return "read-hook"; }

rocksdb::IOStatus ReadHook::NewRandomAccessFile(const std::string& path,
                                                const rocksdb::FileOptions& options,
                                                std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                                rocksdb::IODebugContext* debug) {
  auto status = target()->NewRandomAccessFile(path, options, file, debug);
  if (status.ok()) *file = std::make_unique<File>(std::move(*file), *this, path);
  return status;
}

bool is_on_thread(const std::string& name) {
  std::array<char, 16> own{};
  return pthread_getname_np(pthread_self(), own.data(), own.size()) == 0 && name == own.data();
}

}  // namespace andyx::storage::test
