#include "tests/sim/cluster/disk/files.h"

#include <algorithm>

#include "tests/sim/cluster/runtime/history.h"

namespace andyx::simulation {
namespace {

using rocksdb::IOStatus;
using Io = const rocksdb::IOOptions&;
using IoDebug = rocksdb::IODebugContext*;

class OpenFile final : public rocksdb::FSSequentialFile,
                       public rocksdb::FSRandomAccessFile,
                       public rocksdb::FSWritableFile {
 public:
  OpenFile(Device& device, std::shared_ptr<StoredFile> file)
      : device_(device), file_(std::move(file)) {}

  IOStatus Read(std::uint64_t at, std::size_t bytes, Io, rocksdb::Slice* read, char* to,
                IoDebug) const override {
    *read = {to, file_->bytes.copy(to, bytes, std::min<std::size_t>(at, file_->bytes.size()))};
    return {};
  }
  IOStatus Read(std::size_t bytes, Io io, rocksdb::Slice* read, char* to, IoDebug) override {
    const IOStatus status = Read(position_, bytes, io, read, to, nullptr);
    return status.ok() ? Skip(read->size()) : status;
  }
  IOStatus Skip(std::uint64_t bytes) override {
    position_ += bytes;
    return {};
  }
  using FSWritableFile::Append;
  IOStatus Append(const rocksdb::Slice& bytes, Io, IoDebug) override {
    file_->bytes += bytes.ToStringView();
    return {};
  }
  IOStatus Sync(Io, IoDebug) override {
    count("disk.key-files-synced");
    if (const Status synced = device_.sync(); !synced)
      return IOStatus::IOError(synced.error().message);
    file_->synced_bytes = file_->bytes.size();
    return {};
  }
  std::uint64_t GetFileSize(Io, IoDebug) override { return file_->bytes.size(); }
  IOStatus Flush(Io, IoDebug) override { return {}; }
  IOStatus Close(Io, IoDebug) override { return {}; }

 private:
  Device& device_;
  const std::shared_ptr<StoredFile> file_;
  std::uint64_t position_ = 0;
};

class OpenDirectory final : public rocksdb::FSDirectory {
  IOStatus Fsync(Io, IoDebug) override { return {}; }
};

// It wraps nothing, so any other call crashes instead of reaching the real disk.
class SimulatedFiles final : public rocksdb::FileSystemWrapper {
 public:
  using Path = const std::string&;
  using Options = const rocksdb::FileOptions&;

  SimulatedFiles(Device& device, std::shared_ptr<StoredFiles> files)
      : FileSystemWrapper(nullptr), device_(device), files_(std::move(files)) {}

  const char* Name() const override { return "SimulatedFiles"; }
  IOStatus NewSequentialFile(Path path, Options, std::unique_ptr<rocksdb::FSSequentialFile>* file,
                             IoDebug) override {
    return open(path, *file);
  }
  IOStatus NewRandomAccessFile(Path path, Options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               IoDebug) override {
    return open(path, *file);
  }
  IOStatus NewWritableFile(Path path, Options, std::unique_ptr<rocksdb::FSWritableFile>* file,
                           IoDebug) override {
    (*files_)[path] = std::make_shared<StoredFile>();
    return open(path, *file);
  }
  IOStatus GetFileSize(Path path, Io, std::uint64_t* bytes, IoDebug) override {
    if (!files_->contains(path)) return IOStatus::NotFound();
    *bytes = files_->at(path)->bytes.size();
    return {};
  }
  IOStatus RenameFile(Path from, Path to, Io io, IoDebug) override {
    (*files_)[to] = files_->at(from);
    return DeleteFile(from, io, nullptr);
  }
  IOStatus DeleteFile(Path path, Io, IoDebug) override {
    return files_->erase(path) > 0 ? IOStatus() : IOStatus::NotFound();
  }

  // The directory always exists, and its entries are durable immediately.
  IOStatus FileExists(Path, Io, IoDebug) override { return {}; }
  IOStatus CreateDirIfMissing(Path, Io, IoDebug) override { return {}; }
  IOStatus NewDirectory(Path, Io, std::unique_ptr<rocksdb::FSDirectory>* directory,
                        IoDebug) override {
    *directory = std::make_unique<OpenDirectory>();
    return {};
  }
  IOStatus GetChildren(Path directory, Io, std::vector<std::string>* names, IoDebug) override {
    for (const auto& [path, file] : *files_) names->push_back(path.substr(directory.size() + 1));
    return {};
  }

 private:
  IOStatus open(Path path, auto& file) {
    if (!files_->contains(path)) return IOStatus::NotFound();
    file = std::make_unique<OpenFile>(device_, files_->at(path));
    return {};
  }

  Device& device_;
  const std::shared_ptr<StoredFiles> files_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> open_simulated_files(Device& device,
                                                          std::shared_ptr<StoredFiles> files) {
  for (const auto& [path, file] : *files) file->bytes.resize(file->synced_bytes);
  return std::make_shared<SimulatedFiles>(device, std::move(files));
}

}  // namespace andyx::simulation
