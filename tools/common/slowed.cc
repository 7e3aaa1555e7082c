#include "tools/common/slowed.h"

#include <cstdio>
#include <memory>
#include <set>
#include <string>

namespace andyx::tools {

std::function<void(const client::Slowed&)> tell_slowed(const char* program) {
  return [program, told = std::set<std::string>()](const client::Slowed& slowed) mutable {
    if (told.insert(slowed.by).second)
      std::fprintf(stderr, "%s: throttled by %s\n", program, slowed.by.c_str());
  };
}

}  // namespace andyx::tools
