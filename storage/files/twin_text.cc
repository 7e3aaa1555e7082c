#include "storage/files/twin_text.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include "storage/files/whole_file.h"

namespace andyx::files {

Result<std::optional<std::string>> read_twin_text(
    rocksdb::FileSystem& fs, const std::string& path, const std::string& copy,
    const std::function<bool(std::string_view text)>& whole, Mended& mended) {
  const std::string* const paths[] = {&path, &copy};
  std::optional<std::string> texts[2], right;
  for (std::size_t i = 0; i < 2; ++i) {
    if (fs.FileExists(*paths[i], rocksdb::IOOptions(), nullptr).IsNotFound()) continue;
    std::string& text = texts[i].emplace();  // one that cannot be read is damaged, not missing
    if (!rocksdb::ReadFileToString(&fs, *paths[i], &text).ok()) text.clear();
    if (!right && texts[i] && whole(*texts[i])) right = texts[i];
  }
  if (!right) return texts[0] ? texts[0] : texts[1];
  const std::string folder = copy.substr(0, copy.rfind('/'));
  const bool had_copies = fs.FileExists(folder, rocksdb::IOOptions(), nullptr).ok();
  if (Status made = make_directory(fs, folder); !made) return std::unexpected(made.error());
  for (std::size_t i = 0; i < 2; ++i) {
    if (texts[i] == right) continue;
    if (Status put = put_file(fs, *paths[i], *right); !put) return std::unexpected(put.error());
    if (had_copies || i == 0) mended.push_back(*paths[i] + " was missing or corrupt");
  }
  return right;
}

Status write_twin_text(rocksdb::FileSystem& fs, const std::string& path, const std::string& copy,
                       const std::string& text) {
  Status put = make_directory(fs, copy.substr(0, copy.rfind('/')));
  if (put) put = put_file(fs, copy, text);
  return put ? put_file(fs, path, text) : put;
}

}  // namespace andyx::files
