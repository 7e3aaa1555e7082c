// Where files have their second copies, and which of RocksDB's have one. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace andyx::files {

// Where the second copy of a file or directory is: `copy/NAME` beside it, so that it outlives the
// loss of the whole of it.
inline std::string copy_path(const std::string& path) {
  const std::size_t name = path.find_last_of('/') + 1;
  return path.substr(0, name) + "copy/" + path.substr(name);
}

enum class TwinKind : std::uint8_t { kNone, kTable, kManifest, kCurrent, kWal };

struct TwinPlace {
  std::string directory;  // RocksDB's
  std::string copy;       // outside of it
  bool wal = false;       // its WAL files too
  // A start compares the contents of this many of the newest tables, and the sizes of the others.
  std::size_t compared_tables = SIZE_MAX;

  // Of a name in either directory. LOG, OPTIONS, IDENTITY and LOCK have no copy: RocksDB does not
  // need what is in them.
  TwinKind kind(std::string_view name) const {
    if (name.ends_with(".sst")) return TwinKind::kTable;
    if (name.starts_with("MANIFEST-") && name.find('.') == name.npos) return TwinKind::kManifest;
    if (name == "CURRENT") return TwinKind::kCurrent;
    return wal && name.ends_with(".log") ? TwinKind::kWal : TwinKind::kNone;
  }

  // The name of a path in RocksDB's directory; empty: it lies elsewhere.
  std::string_view name(std::string_view path) const {
    const bool inside = path.starts_with(directory) && path.size() > directory.size() + 1;
    return inside ? path.substr(path.rfind('/') + 1) : std::string_view();
  }

  std::string first(std::string_view name) const { return directory + "/" + std::string(name); }
  std::string second(std::string_view name) const { return copy + "/" + std::string(name); }
};

}  // namespace andyx::files
