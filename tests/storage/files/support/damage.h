// What disks and people do to files.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "tests/integration/support/temp_dir.h"

namespace andyx::files::test {

using andyx::test::flip_bit;
using andyx::test::overwrite;

enum class Damage : std::uint8_t { kEmptied, kHalved, kLastSector, kBit, kRemoved, kRecordType };
inline constexpr Damage kDamages[] = {Damage::kEmptied, Damage::kHalved, Damage::kLastSector,
                                      Damage::kBit, Damage::kRemoved};

inline void do_damage(const std::string& path, Damage damage) {
  const std::uint64_t size = std::filesystem::file_size(path);
  switch (damage) {
    case Damage::kEmptied:
      return std::filesystem::resize_file(path, 0);
    case Damage::kHalved:
      return std::filesystem::resize_file(path, size / 2);
    case Damage::kLastSector: {
      const std::uint64_t at = size == 0 ? 0 : (size - 1) / 512 * 512;
      return overwrite(path, at, std::string(size - at, '\0'));
    }
    case Damage::kBit:
      return flip_bit(path, size / 2, 4);
    case Damage::kRecordType:  // of the first record
      return flip_bit(path, 6, 2);
    case Damage::kRemoved:
      std::filesystem::remove(path);
  }
}

inline std::string name_of(const std::string& path) { return path.substr(path.rfind('/') + 1); }

inline void copy_folder(const std::string& from, const std::string& to) {
  std::filesystem::remove_all(to);
  std::filesystem::copy(from, to, std::filesystem::copy_options::recursive);
}

}  // namespace andyx::files::test
