// Values that producer, consumer and administration share. Any thread.
#pragma once

#include <cstdint>
#include <type_traits>
#include <utility>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/batch/batch_format.h"
#include "protocol/batch/batch_reader.h"

namespace andyx::client {

using batch::Compression;
using Header = batch::RecordHeader;  // name and value, views

// A null payload or header value, as Kafka has them. It is an empty view, so code that does not
// call is_null() treats it as empty. A copy of the view is null too, but a std::string made from it
// is not. Sending a null requires servers of version 0.3.0 or later.
using batch::is_null;
using batch::kNull;

// When a message is answered: on receipt, durable on its main, committed (durable on the in-sync
// set).
enum class Acks : std::uint8_t { kNone = 0, kMain = 1, kQuorum = 2 };

// Of a producer with a name: any number of them at a time, or one, which fences those before it.
enum class ProducerInstance : std::uint8_t { kMultiple = 0, kSingle = 1 };

// kQueue is a work queue: a shared, nonresilient subscription that by default has an ack timeout,
// retries with back-off and a delivery limit, and whose consumers prefetch only a little.
enum class SubscriptionType : std::uint8_t { kUnique = 0, kFailover = 1, kShared = 2, kQueue = 3 };
enum class SubscriptionMode : std::uint8_t { kResilient = 0, kNonresilient = 1 };

// Lets you write decltype(options.type)::kShared.
template <typename Enum>
struct DefaultedEnumerators {};
template <>
struct DefaultedEnumerators<SubscriptionType> {
  using enum SubscriptionType;
};
template <>
struct DefaultedEnumerators<SubscriptionMode> {
  using enum SubscriptionMode;
};

// An option that behaves like a plain `Enum`, and also records whether you have set it. No class
// can do so in two places: convert it first to mix it with an enumerator in `?:`, and bind it to an
// `Enum&` first to get an `Enum*`.
template <typename Enum, Enum Default>
class Defaulted : public DefaultedEnumerators<Enum> {
 public:
  constexpr Defaulted() = default;
  constexpr Defaulted(Enum value) : value_(value), is_set_(true) {}
  // Binding the option to an `Enum&` sets it.
  constexpr operator Enum&() & {
    is_set_ = true;
    return value_;
  }
  // Reading it does not, because the constraint ranks this overload above the previous one.
  constexpr operator const Enum&() &
    requires std::is_enum_v<Enum>
  {
    return value_;
  }
  // `volatile` keeps temporaries from this overload, so that they yield a copy.
  constexpr operator const Enum&() const volatile& { return const_cast<const Enum&>(value_); }
  constexpr operator Enum() const&& { return value_; }
  template <typename Other>
    requires(std::is_arithmetic_v<Other> ||
             (std::is_enum_v<Other> && !std::is_same_v<std::remove_cv_t<Other>, Enum>))
  constexpr explicit operator Other() const {
    return static_cast<Other>(value_);
  }
  constexpr bool is_set() const { return is_set_; }

 private:
  Enum value_ = Default;
  bool is_set_ = false;
};

// A position in a topic: the first or next message, an offset, or the first message that was
// appended at or after a time (microseconds since 1970).
struct Start {
  enum class Kind : std::uint8_t { kEarliest = 0, kLatest = 1, kOffset = 2, kTime = 3 };
  Kind kind = Kind::kEarliest;
  std::int64_t value = 0;

  static Start earliest() { return {}; }
  static Start latest() { return {.kind = Kind::kLatest}; }
  static Start offset(Offset at) {
    return {.kind = Kind::kOffset, .value = static_cast<std::int64_t>(at)};
  }
  static Start time(TimeUs at) { return {.kind = Kind::kTime, .value = at}; }
};

// Offsets first..last, both included.
struct OffsetRange {
  Offset first = 0;
  Offset last = 0;
  std::uint64_t count() const { return last - first + 1; }
  bool operator==(const OffsetRange&) const = default;
};

}  // namespace andyx::client

// These options were plain enums in 0.2.0. Programs call both functions by their qualified names,
// so they would not find an overload in any other namespace.
namespace std {
// NOLINTBEGIN(bugprone-std-namespace-modification)
template <typename Enum, Enum Default>
constexpr underlying_type_t<Enum> to_underlying(
    andyx::client::Defaulted<Enum, Default> option) noexcept {
  return static_cast<underlying_type_t<Enum>>(option);
}
template <typename Enum, Enum Default>
constexpr void swap(andyx::client::Defaulted<Enum, Default>& option, Enum& value) noexcept {
  option = std::exchange(value, option);
}
template <typename Enum, Enum Default>
constexpr void swap(Enum& value, andyx::client::Defaulted<Enum, Default>& option) noexcept {
  std::swap(option, value);
}
// NOLINTEND(bugprone-std-namespace-modification)
}  // namespace std
