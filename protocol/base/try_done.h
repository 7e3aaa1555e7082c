// Propagates errors in functions that report their result to a callback.
#pragma once

#include <expected>

// If a Status or Result has an error, passes it to `done` and returns from the enclosing function.
#define ANDYX_TRY_DONE(done, ...)                                \
  do {                                                           \
    if (const auto& tried_result = (__VA_ARGS__); !tried_result) \
      return (done)(std::unexpected(tried_result.error()));      \
  } while (false)
