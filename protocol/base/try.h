// Propagates errors from functions that return Status or Result.
#pragma once

#include <expected>

// Returns the error of a Status or Result from the enclosing function, if it has one.
#define ANDYX_TRY(...)                                         \
  do {                                                         \
    if (const auto& andyx_tried = (__VA_ARGS__); !andyx_tried) \
      return std::unexpected(andyx_tried.error());             \
  } while (false)
