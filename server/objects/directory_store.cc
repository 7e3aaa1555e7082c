#include "server/objects/directory_store.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdio>
#include <ranges>
#include <system_error>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/net/environment.h"
#include "server/objects/store_support.h"

namespace andyx::server::objects {
namespace {

// Files are written here and then renamed. Keys have no dots, so no listing includes this folder.
constexpr const char* kIncoming = ".incoming/";
constexpr std::int64_t kAbandonedAfterS = 86'400;
constexpr std::uint64_t kCleanupIntervalNs = 3'600'000'000'000;
constexpr off_t kStepBytes = 1 << 20;
constexpr int kMaxRenameAttempts = 100;

class Descriptor {
 public:
  Descriptor(int folder, const std::string& path, int flags)
      : fd_(::openat(folder, path.c_str(), flags | O_CLOEXEC, 0660)) {}
  Descriptor(Descriptor&& other) noexcept : fd_(other.release()) {}
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  explicit operator bool() const { return fd_ >= 0; }
  int fd() const { return fd_; }
  int release() { return std::exchange(fd_, -1); }

 private:
  int fd_;
};

// Returns the folders that contain `key`, the outermost first.
std::vector<std::string> folders_of(const std::string& key) {
  std::vector<std::string> folders;
  for (auto end = key.find('/'); end != std::string::npos; end = key.find('/', end + 1))
    folders.push_back(key.substr(0, end));
  return folders;
}

// Starts writing the step before `end`, waits for the previous one and evicts it. An fsync on the
// same disk then waits for at most two steps. An error that is reported here is not reported again.
bool write_back(int fd, off_t end) {
  const auto sync = [&](off_t start, unsigned flags) {
    return ::sync_file_range(fd, start, kStepBytes, SYNC_FILE_RANGE_WRITE | flags) == 0 ||
           errno == ENOSYS || errno == EOPNOTSUPP;
  };
  const off_t previous = end - 2 * kStepBytes;
  if (!sync(end - kStepBytes, 0)) return false;
  if (previous < 0) return true;
  if (!sync(previous, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WAIT_AFTER)) return false;
  ::posix_fadvise(fd, previous, kStepBytes, POSIX_FADV_DONTNEED);
  return true;
}

// NFS does not support RENAME_NOREPLACE, and some other file systems have no hard links.
bool rename_file(int root, const char* from, const char* to, bool replace) {
  if (replace) return ::renameat(root, from, root, to) == 0;
  if (::renameat2(root, from, root, to, RENAME_NOREPLACE) == 0) return true;
  return (errno == EINVAL || errno == ENOSYS) && ::linkat(root, from, root, to, 0) == 0;
}

class DirectoryStore final : public ObjectStore {
 public:
  explicit DirectoryStore(std::string directory) : directory_(std::move(directory)) {}

  Status put(const std::string& key, std::span<const SharedBytes> parts) override {
    ANDYX_TRY(store(key, parts, true));
    return {};
  }

  Result<bool> put_if_absent(const std::string& key, const SharedBytes& content) override {
    return store(key, {&content, 1}, false);
  }

  Result<std::optional<SharedBytes>> get(const std::string& key,
                                         std::optional<ByteRange> range) override {
    ANDYX_TRY(check_key(key));
    const auto root = open_root();
    ANDYX_TRY(root);
    const Descriptor file(root->fd(), key, O_RDONLY);
    if (!file && errno == ENOENT) return std::nullopt;
    struct stat info{};
    if (!file || ::fstat(file.fd(), &info) != 0) return failure("open", key);
    const auto size = static_cast<std::uint64_t>(info.st_size);
    const std::uint64_t start = range ? std::min(range->position, size) : 0;
    const std::uint64_t bytes = range ? std::min(range->bytes, size - start) : size;
    if (bytes > kMaxObjectBytes) return failure("read", key, EFBIG);
    auto content = SharedBytes::allocate(bytes);
    for (std::uint64_t done = 0; done < bytes;) {
      if (canceled_) return canceled();
      const ssize_t count = ::pread(file.fd(), content.mutable_data() + done,
                                    std::min<std::uint64_t>(bytes - done, kStepBytes),
                                    static_cast<off_t>(start + done));
      if (count < 0 && errno == EINTR) continue;
      if (count <= 0) return failure("read", key, count == 0 ? ENODATA : errno);
      done += count;
    }
    return content;
  }

  Result<std::vector<ListedObject>> list(const std::string& folder,
                                         const std::string& after) override {
    ANDYX_TRY(check_folder(folder));
    const auto root = open_root();
    ANDYX_TRY(root);
    std::vector<ListedObject> page;
    ANDYX_TRY(fill_page(root->fd(), folder, after, page));
    return page;
  }

  Status remove(const std::string& key) override {
    ANDYX_TRY(check_key(key));
    const auto root = open_root();
    ANDYX_TRY(root);
    if (::unlinkat(root->fd(), key.c_str(), 0) != 0 && errno != ENOENT)
      return failure("remove", key);
    // Only an empty folder can be removed, and publish() creates it again if necessary.
    const auto folders = folders_of(key);
    for (const auto& folder : std::views::reverse(folders))
      if (::unlinkat(root->fd(), folder.c_str(), AT_REMOVEDIR) != 0 && errno != ENOENT)
        return sync_folder(root->fd(), folder);
    return sync_folder(root->fd(), ".");
  }

  void cancel() override { canceled_ = true; }

 private:
  std::unexpected<Error> failure(std::string_view action, std::string_view path,
                                 int error = errno) const {
    const char* remedy =
        "Check that the directory of --object-store exists, and that its file system is mounted on this node.";
    if (error == ENOSPC || error == EDQUOT)
      remedy = "Free space in the file system of --object-store.";
    if (error == EACCES || error == EPERM || error == EROFS)
      remedy =
          "Allow the server's user to read and write the directory of --object-store. With systemd, also add it to ReadWritePaths=.";
    // A network file system reports these while its server is unreachable.
    const bool can_pass = error == EIO || error == ESTALE || error == ETIMEDOUT ||
                          error == ENOTCONN || error == EHOSTDOWN || error == EAGAIN;
    return (can_pass ? unavailable : refusal)(
        fmt::format("cannot {} {}/{}: {}", action, directory_, path,
                    std::generic_category().message(error)),
        remedy);
  }

  // Each call opens the directory again, so that it notices mounts and unmounts.
  Result<Descriptor> open_root() const {
    if (canceled_) return canceled();
    Descriptor root(AT_FDCWD, directory_, O_RDONLY | O_DIRECTORY);
    if (!root) return failure("open the object store", "");
    return root;
  }

  Status sync_folder(int root, const std::string& path) const {
    const Descriptor folder(root, path, O_RDONLY | O_DIRECTORY);
    if (!folder && errno == ENOENT) return {};  // Its last object has been removed.
    // Some network file systems change directories synchronously, and return EINVAL.
    if (!folder || (::fsync(folder.fd()) != 0 && errno != EINVAL)) return failure("sync", path);
    return {};
  }

  Result<bool> store(const std::string& key, std::span<const SharedBytes> parts, bool replace) {
    ANDYX_TRY(check_key(key));
    const auto root = open_root();
    ANDYX_TRY(root);
    if (::mkdirat(root->fd(), kIncoming, 0770) != 0 && errno != EEXIST)
      return failure("create", kIncoming);
    const auto temporary = fmt::format("{}{:016x}", kIncoming, net::environment().random());
    const Descriptor file(root->fd(), temporary, O_WRONLY | O_CREAT | O_EXCL);
    if (!file) return failure("create", key);
    remove_abandoned_files(root->fd(), file.fd());
    const Status written = write_file(file.fd(), key, parts);
    auto stored =
        written ? publish(root->fd(), temporary, key, replace) : std::unexpected(written.error());
    ::unlinkat(root->fd(), temporary.c_str(), 0);
    return stored;
  }

  Status write_file(int fd, const std::string& key, std::span<const SharedBytes> parts) const {
    off_t end = 0;
    for (const SharedBytes& part : parts) {
      for (ByteSpan rest = part.span(); !rest.empty();) {
        if (canceled_) return canceled();
        const ssize_t count = ::write(
            fd, rest.data(), std::min<std::size_t>(rest.size(), kStepBytes - end % kStepBytes));
        if (count < 0 && errno == EINTR) continue;
        if (count <= 0) return failure("write", key);
        rest = rest.subspan(count);
        end += count;
        if (end % kStepBytes == 0 && !write_back(fd, end)) return failure("write", key);
      }
    }
    if (::fsync(fd) != 0) return failure("sync", key);
    ::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    return {};
  }

  Result<bool> publish(int root, const std::string& temporary, const std::string& key,
                       bool replace) const {
    const auto folders = folders_of(key);
    bool stored = false;
    for (int attempt = 1;; ++attempt) {
      stored = rename_file(root, temporary.c_str(), key.c_str(), replace);
      if (stored || (!replace && errno == EEXIST)) break;
      if ((errno != ENOENT && errno != ESTALE) || attempt == kMaxRenameAttempts)
        return failure("create", key);
      for (const auto& folder : folders)
        if (::mkdirat(root, folder.c_str(), 0770) != 0 && errno != EEXIST && errno != ENOENT)
          return failure("create", folder);
    }
    // Another writer may have created any of these folders, and not synced it yet.
    for (const auto& folder : folders) ANDYX_TRY(sync_folder(root, folder));
    ANDYX_TRY(sync_folder(root, "."));
    return stored;
  }

  // Takes the time from `new_file`, because a file server's clock can differ from this node's.
  void remove_abandoned_files(int root, int new_file) {
    const std::uint64_t now_ns = net::environment().monotonic_ns();
    if (now_ns < next_cleanup_ns_) return;
    next_cleanup_ns_ = now_ns + kCleanupIntervalNs;
    const auto paths = read_folder(root, kIncoming, "");
    struct stat now{}, info{};
    if (!paths || ::fstat(new_file, &now) != 0) return;
    for (const auto& path : *paths)
      if (::fstatat(root, path.c_str(), &info, 0) == 0 &&
          now.st_mtime - info.st_mtime > kAbandonedAfterS)
        ::unlinkat(root, path.c_str(), 0);
  }

  // Returns the sorted paths in one folder that are, or can contain, keys greater than `after`.
  // Subfolders end with a slash, so that they sort like their keys.
  Result<std::vector<std::string>> read_folder(int root, const std::string& folder,
                                               const std::string& after) const {
    std::vector<std::string> paths;
    Descriptor opened(root, folder, O_RDONLY | O_DIRECTORY);
    if (!opened && errno == ENOENT) return paths;
    const std::unique_ptr<DIR, int (*)(DIR*)> entries(opened ? ::fdopendir(opened.fd()) : nullptr,
                                                      &::closedir);
    if (!entries) return failure("list", folder);
    opened.release();
    for (errno = 0; const dirent* entry = ::readdir(entries.get()); errno = 0) {
      if (canceled_) return canceled();
      if (!is_key(entry->d_name)) continue;
      std::string path = folder + entry->d_name;
      struct stat info{};
      if (entry->d_type != DT_DIR && entry->d_type != DT_REG &&
          ::fstatat(root, path.c_str(), &info, 0) != 0 && errno != ENOENT)
        return failure("list", path);
      if (entry->d_type == DT_DIR || S_ISDIR(info.st_mode)) path += '/';
      if (path > after || (path.ends_with('/') && after.starts_with(path)))
        paths.push_back(std::move(path));
    }
    if (errno != 0 && errno != ENOENT) return failure("list", folder);
    std::ranges::sort(paths);
    return paths;
  }

  Status fill_page(int root, const std::string& folder, const std::string& after,
                   std::vector<ListedObject>& page) const {
    const auto paths = read_folder(root, folder, after);
    ANDYX_TRY(paths);
    for (const auto& path : *paths) {
      if (page.size() == kPageObjects) break;
      struct stat info{};
      if (path.ends_with('/'))
        ANDYX_TRY(fill_page(root, path, after, page));
      else if (::fstatat(root, path.c_str(), &info, 0) == 0)
        page.push_back({path, static_cast<std::uint64_t>(info.st_size)});
      else if (errno != ENOENT)
        return failure("list", path);
    }
    return {};
  }

  const std::string directory_;
  std::atomic<bool> canceled_ = false;
  std::atomic<std::uint64_t> next_cleanup_ns_ = 0;
};

}  // namespace

std::unique_ptr<ObjectStore> open_directory_store(std::string directory) {
  return std::make_unique<DirectoryStore>(std::move(directory));
}

}  // namespace andyx::server::objects
