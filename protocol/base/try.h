// Propagates errors from functions that return Status or Result.
#pragma once

#include <expected>

// Returns the error of a Status or Result from the enclosing function, if it has one.
#define ANDYX_TRY(...) ANDYX_TRY_AT(__LINE__, __VA_ARGS__)

// The variable is numbered, because the expression may contain a lambda that uses the macro too.
#define ANDYX_TRY_AT(number, ...) ANDYX_TRY_NUMBERED(number, __VA_ARGS__)
#define ANDYX_TRY_NUMBERED(number, ...)                            \
  do {                                                             \
    if (const auto& tried##number = (__VA_ARGS__); !tried##number) \
      return std::unexpected(tried##number.error());               \
  } while (false)
