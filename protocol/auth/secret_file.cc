#include "protocol/auth/secret_file.h"

#include <cerrno>
#include <cstring>
#include <fstream>

namespace andyx::auth {

Result<std::string> read_secret_file(const std::string& path) {
  constexpr std::size_t kMostBytes = 64 * 1'024;
  std::string text(kMostBytes + 1, '\0');
  errno = 0;
  std::ifstream file(path, std::ios::binary);
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  text.resize(static_cast<std::size_t>(file.gcount()));
  if (file.bad() || !file.is_open() || (text.empty() && errno != 0))
    return fail(ErrorCode::kBadArgument, path + " cannot be read: " + std::strerror(errno),
                "Check the path and the file's permissions.");
  if (text.size() > kMostBytes)
    return fail(ErrorCode::kBadArgument, path + " is too large to be a secret",
                "Specify a file that contains only the password, token or secret.");
  text.resize(std::min(text.find_first_of("\r\n"), text.size()));
  if (text.empty())
    return fail(ErrorCode::kBadArgument, path + " has an empty first line",
                "Put the password, token or secret on the first line of the file.");
  return text;
}

}  // namespace andyx::auth
