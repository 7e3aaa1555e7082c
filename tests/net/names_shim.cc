// A getaddrinfo for tests, linked in or preloaded. Names that end in ".test" are looked up in the
// file $NAMES_SHIM_FILE, all others as ever. A line of it is a name and its addresses, or "never":
// that look-up goes on until the line changes. A name without a line does not exist.
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdlib>
#include <iterator>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace {

using GetAddrInfo = int (*)(const char*, const char*, const addrinfo*, addrinfo**);

const char* path_of_names() {
  const char* path = std::getenv("NAMES_SHIM_FILE");
  return path == nullptr ? "" : path;
}

// Another one for each file that takes the place of the one before.
std::pair<ino_t, long> version() {
  struct stat file = {};
  stat(path_of_names(), &file);
  return {file.st_ino, file.st_mtim.tv_nsec};
}

// Reads the file with raw system calls, which the thread sanitizer does not see, just as it does
// not see those of the real getaddrinfo. A look-up can outlive its loop and get the number of a
// descriptor that libuv has closed. The sanitizer misses that close, and would report a race with
// its opener.
std::string read_names() {
  std::string text;
  const long fd = syscall(SYS_openat, AT_FDCWD, path_of_names(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return text;
  std::array<char, 4'096> buffer{};
  for (long bytes = 0; (bytes = syscall(SYS_read, fd, buffer.data(), buffer.size())) > 0;)
    text.append(buffer.data(), static_cast<std::size_t>(bytes));
  syscall(SYS_close, fd);
  return text;
}

std::vector<std::string> line_of(std::string_view host) {
  std::istringstream file(read_names());
  for (std::string line; std::getline(file, line);) {
    std::istringstream words(line);
    std::string name;
    if (words >> name && name == host) return {std::istream_iterator<std::string>(words), {}};
  }
  return {};
}

}  // namespace

extern "C" int getaddrinfo(const char* host, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  static const auto real = reinterpret_cast<GetAddrInfo>(dlsym(RTLD_NEXT, "getaddrinfo"));
  if (host == nullptr || !std::string_view(host).ends_with(".test"))
    return real(host, service, hints, found);
  auto seen = version();
  auto addresses = line_of(host);
  while (addresses == std::vector<std::string>{"never"}) {
    while (version() == seen) std::this_thread::sleep_for(std::chrono::milliseconds(10));
    seen = version();
    addresses = line_of(host);
  }
  addrinfo numeric = hints == nullptr ? addrinfo{} : *hints;
  numeric.ai_flags |= AI_NUMERICHOST;
  addrinfo** end = found;
  *end = nullptr;
  for (const auto& address : addresses) {
    if (const int rc = real(address.c_str(), service, &numeric, end); rc != 0) return rc;
    while (*end != nullptr) end = &(*end)->ai_next;
  }
  return addresses.empty() ? EAI_NONAME : 0;
}
