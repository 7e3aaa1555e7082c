// Structs as FlatBuffers tables. The struct alone describes its table: its members are the fields,
// in their order. As in any table members are only ever added, at the end: what is read may be of
// an older program, and lack some, which keep their defaults.
//
//   member                     field
//   number, bool, enum         the same; not written where it has its default
//   what to_wire() takes       a FlatBuffers struct (wire.h)
//   std::optional of those     the same, or none
//   text, vector               the same
//   another struct             its members, in its place: it gets no more where others follow it
//
// The templates here only describe a struct as data. One encoder and one decoder in struct_table.cc
// interpret these descriptions, so a struct adds little to the build. Any thread.
#pragma once

#include <initializer_list>
#include <limits>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "protocol/base/names.h"
#include "server/core/metadata/wire.h"

namespace andyx::server {
struct AlterIdentityCommand;
struct AlterSubscriptionCommand;
struct CreateIdentityCommand;
struct CreateSubscriptionCommand;
struct CreateTopicCommand;
struct Identity;
struct NodeLostCommand;
struct RegisterNodeCommand;
struct SubscriptionAlteration;
struct SubscriptionProposal;
struct TopicAlteration;
struct TopicProposal;
}  // namespace andyx::server

namespace andyx::server::table {

// Empty texts and vectors are written, except from this field on. A struct that has gained some
// since a release thus keeps its released bytes as long as they are unused.
template <typename T>
inline constexpr std::size_t kFirstOmittable = std::numeric_limits<std::size_t>::max();
template <>
inline constexpr std::size_t kFirstOmittable<RegisterNodeCommand> = 9;
template <>
inline constexpr std::size_t kFirstOmittable<NodeLostCommand> = 3;
template <>
inline constexpr std::size_t kFirstOmittable<CreateIdentityCommand> = 15;
template <>
inline constexpr std::size_t kFirstOmittable<AlterIdentityCommand> = 9;
template <>
inline constexpr std::size_t kFirstOmittable<Identity> = 16;
template <>
inline constexpr std::size_t kFirstOmittable<CreateTopicCommand> = 11;
template <>
inline constexpr std::size_t kFirstOmittable<TopicProposal> = 6;
template <>
inline constexpr std::size_t kFirstOmittable<TopicAlteration> = 3;
template <>
inline constexpr std::size_t kFirstOmittable<CreateSubscriptionCommand> = 12;
template <>
inline constexpr std::size_t kFirstOmittable<AlterSubscriptionCommand> = 10;
template <>
inline constexpr std::size_t kFirstOmittable<SubscriptionProposal> = 12;
template <>
inline constexpr std::size_t kFirstOmittable<SubscriptionAlteration> = 12;

// Where the two formats that are made of tables differ. Both are read whatever the order of texts
// and vectors; it is kept all the same, so that the same command has the same bytes in every
// version.
enum class Format {
  kLog,       // a topic's name is four fields; texts and vectors are written from the first on
  kProposal,  // a topic's name is a table; from the last on
};

struct AnyMember {
  template <typename T>
  operator T() const;
};
template <typename T, typename... Found>
consteval std::size_t count_members() {
  if constexpr (std::is_empty_v<T>) {
    return 0;
  } else if constexpr (requires { typename T::first_type; }) {
    return 2;  // a pair
  } else if constexpr (requires { T{Found{}..., AnyMember{}}; }) {
    return count_members<T, Found..., AnyMember>();
  } else {
    return sizeof...(Found);
  }
}

// `use` of all members of a struct.
template <typename T, typename Use>
auto with_members(T& value, Use use) {
  constexpr std::size_t kCount = count_members<std::remove_const_t<T>>();
  static_assert(kCount <= 15, "one more line is needed below");
  if constexpr (kCount == 0) {
    return use();
  } else if constexpr (kCount == 1) {
    auto& [a] = value;
    return use(a);
  } else if constexpr (kCount == 2) {
    auto& [a, b] = value;
    return use(a, b);
  } else if constexpr (kCount == 3) {
    auto& [a, b, c] = value;
    return use(a, b, c);
  } else if constexpr (kCount == 4) {
    auto& [a, b, c, d] = value;
    return use(a, b, c, d);
  } else if constexpr (kCount == 5) {
    auto& [a, b, c, d, e] = value;
    return use(a, b, c, d, e);
  } else if constexpr (kCount == 6) {
    auto& [a, b, c, d, e, f] = value;
    return use(a, b, c, d, e, f);
  } else if constexpr (kCount == 7) {
    auto& [a, b, c, d, e, f, g] = value;
    return use(a, b, c, d, e, f, g);
  } else if constexpr (kCount == 8) {
    auto& [a, b, c, d, e, f, g, h] = value;
    return use(a, b, c, d, e, f, g, h);
  } else if constexpr (kCount == 9) {
    auto& [a, b, c, d, e, f, g, h, i] = value;
    return use(a, b, c, d, e, f, g, h, i);
  } else if constexpr (kCount == 10) {
    auto& [a, b, c, d, e, f, g, h, i, j] = value;
    return use(a, b, c, d, e, f, g, h, i, j);
  } else if constexpr (kCount == 11) {
    auto& [a, b, c, d, e, f, g, h, i, j, k] = value;
    return use(a, b, c, d, e, f, g, h, i, j, k);
  } else if constexpr (kCount == 12) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l] = value;
    return use(a, b, c, d, e, f, g, h, i, j, k, l);
  } else if constexpr (kCount == 13) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m] = value;
    return use(a, b, c, d, e, f, g, h, i, j, k, l, m);
  } else if constexpr (kCount == 14) {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n] = value;
    return use(a, b, c, d, e, f, g, h, i, j, k, l, m, n);
  } else {
    auto& [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o] = value;
    return use(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o);
  }
}

// In version 0.4.0, `must_exist` is the field after the policy's filter. It keeps that position, so
// the members that the policy has gained since then follow it.
template <typename T, typename Use>
  requires std::is_same_v<std::remove_const_t<T>, SubscriptionProposal>
auto with_members(T& value, Use use) {
  auto& [topic, spec, if_exists, adopt_type, adopt_mode, delivery, must_exist] = value;
  auto& [queue, ack_timeout, backoff, max_backoff, deliveries, idle, where, key, acks, rate, age,
         dead_letter_expired, paused_until] = delivery;
  return use(topic, spec, if_exists, adopt_type, adopt_mode, queue, ack_timeout, backoff,
             max_backoff, deliveries, idle, where, key, must_exist, acks, rate, age,
             dead_letter_expired, paused_until);
}

enum class Kind : std::uint8_t {
  kInteger,  // or an enum
  kBool,
  kFloat,
  kUuid,
  kRetentionPolicy,
  kProposedMember,
  // The kinds above are stored inside their table or vector.
  kOptional,
  kText,
  kVector,
  kStruct,
};

struct Layout;  // the fields of a struct

struct Items {
  const void* first;
  std::size_t count;
};

// Describes a C++ type.
struct Type {
  Kind kind;
  std::size_t size;
  const Layout& (*layout)() = nullptr;  // of a struct
  // The remaining members describe a vector, or an optional as a vector of at most one item.
  const Type* item = nullptr;
  Items (*items)(const void* container) = nullptr;
  void* (*append)(void* container, std::size_t count) = nullptr;  // returns the first new item
};

struct Member {
  const Type* type;
  const void* address;
};

// Returns the layout of a struct. It and `by_default` must live until the process ends.
const Layout& make_layout(const void* by_default, std::size_t first_omittable,
                          std::initializer_list<Member> members);

template <typename T>
const Layout& layout_of();

template <typename T>
consteval Kind kind_of() {
  if (std::is_same_v<T, bool>) return Kind::kBool;
  if (std::is_integral_v<T> || std::is_enum_v<T>) return Kind::kInteger;
  if (std::is_same_v<T, float> || std::is_same_v<T, double>) return Kind::kFloat;
  if (std::is_same_v<T, Uuid>) return Kind::kUuid;
  if (std::is_same_v<T, RetentionPolicy>) return Kind::kRetentionPolicy;
  if (std::is_same_v<T, SetProposal::Member>) return Kind::kProposedMember;
  return std::is_same_v<T, std::string> ? Kind::kText : Kind::kStruct;
}

template <typename T>
struct Described {
  static constexpr Type kType = []() -> Type {
    if constexpr (kind_of<T>() == Kind::kStruct)
      return {Kind::kStruct, sizeof(T), layout_of<T>};
    else
      return {kind_of<T>(), sizeof(T)};
  }();
};
template <typename T>
struct Described<std::vector<T>> {
  static_assert(Described<T>::kType.kind != Kind::kVector &&
                Described<T>::kType.kind != Kind::kOptional);
  static Items items(const void* container) {
    const auto& values = *static_cast<const std::vector<T>*>(container);
    return {values.data(), values.size()};
  }
  static void* append(void* container, std::size_t count) {
    auto& values = *static_cast<std::vector<T>*>(container);
    values.resize(values.size() + count);
    return values.data() + (values.size() - count);
  }
  static constexpr Type kType{
      Kind::kVector, sizeof(std::vector<T>), nullptr, &Described<T>::kType, items, append};
};
template <typename T>
struct Described<std::optional<T>> {
  static_assert(Described<T>::kType.kind < Kind::kOptional, "this type cannot be optional");
  static Items items(const void* container) {
    const auto& value = *static_cast<const std::optional<T>*>(container);
    return value ? Items{&*value, 1} : Items{nullptr, 0};
  }
  static void* append(void* container, std::size_t /*count*/) {
    return &static_cast<std::optional<T>*>(container)->emplace();
  }
  static constexpr Type kType{
      Kind::kOptional, sizeof(std::optional<T>), nullptr, &Described<T>::kType, items, append};
};

template <typename T>
const Layout& layout_of() {
  static_assert(
      std::is_aggregate_v<T> || requires { typename T::first_type; },
      "only a plain struct or a pair can be a table");
  static const Layout& layout = []() -> const Layout& {
    const T* const by_default = new T{};
    return *with_members(*by_default, [by_default]<typename... M>(const M&... members) {
      return &make_layout(by_default, kFirstOmittable<T>, {{&Described<M>::kType, &members}...});
    });
  }();
  return layout;
}

flatbuffers::uoffset_t write_table(flatbuffers::FlatBufferBuilder& out, Format format,
                                   const Layout& layout, const void* value);
// Returns false if the bytes are no such table. A member without a field stays as it is.
bool read_table(flatbuffers::Verifier& verifier, Format format, const Layout& layout,
                const flatbuffers::Table& table, void* value);

template <Format kFormat>
class Writer {
 public:
  explicit Writer(flatbuffers::FlatBufferBuilder& out) : out_(out) {}

  template <typename T>
  flatbuffers::Offset<flatbuffers::Table> write(const T& value) {
    return write_table(out_, kFormat, layout_of<T>(), &value);
  }

 private:
  flatbuffers::FlatBufferBuilder& out_;
};

template <Format kFormat>
class Reader {
 public:
  explicit Reader(flatbuffers::Verifier& verifier) : verifier_(verifier) {}

  template <typename T>
  bool read(const flatbuffers::Table& table, T& value) {
    return read_table(verifier_, kFormat, layout_of<T>(), table, &value);
  }

 private:
  flatbuffers::Verifier& verifier_;
};

}  // namespace andyx::server::table
