#include "tests/storage/support/read_hook.h"

#include <utility>

namespace andyx::storage::test {
namespace {

class File final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  File(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::function<void()> on_read)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), on_read_(std::move(on_read)) {}
  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    on_read_();
    return FSRandomAccessFileOwnerWrapper::Read(offset, size, options, result, scratch, debug);
  }

 private:
  const std::function<void()> on_read_;
};

}  // namespace

ReadHook::ReadHook() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}

const char* ReadHook::Name() const { return "read-hook"; }

rocksdb::IOStatus ReadHook::NewRandomAccessFile(const std::string& path,
                                                const rocksdb::FileOptions& options,
                                                std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                                rocksdb::IODebugContext* debug) {
  auto status = target()->NewRandomAccessFile(path, options, file, debug);
  if (status.ok())
    *file = std::make_unique<File>(std::move(*file), [this, path] { on_read(path); });
  return status;
}

}  // namespace andyx::storage::test
