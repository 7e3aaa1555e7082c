#include "server/core/metadata/struct_table.h"

#include <array>
#include <cassert>
#include <cstring>

namespace andyx::server::table {

// The members of nested structs appear in their place.
struct Layout {
  struct Field {
    const Type* type;
    std::size_t offset;  // from the start of the struct
  };
  struct Fields {
    std::vector<Field> all;
    // Indexes, in the order in which the fields' contents are written outside and inside the table.
    std::vector<std::size_t> outside, inside;
  };
  const void* by_default;
  std::size_t first_omittable;
  Fields in_log{}, in_proposal{};

  const Fields& fields(Format format) const {
    return format == Format::kLog ? in_log : in_proposal;
  }
};

namespace {

using flatbuffers::uoffset_t;
using flatbuffers::voffset_t;

constexpr std::size_t kMaxFields = 64;

const void* shifted(const void* start, std::size_t bytes) {
  return static_cast<const char*>(start) + bytes;
}
void* shifted(void* start, std::size_t bytes) { return static_cast<char*>(start) + bytes; }

voffset_t field_at(std::size_t index) {
  return flatbuffers::FieldIndexToOffset(static_cast<voffset_t>(index));
}

bool is_number(const Type& type) { return type.kind <= Kind::kFloat; }
bool is_inline(const Type& type) { return type.kind < Kind::kOptional; }

// The verifier does not check the alignment of a vector's items, so they can be at any address.
template <typename T>
T load(const void* from) {
  T value;
  std::memcpy(&value, from, sizeof(value));
  return value;
}

// Calls `use` with a value of a C++ type that has the representation of the inline type.
template <typename Use>
auto with_inline_type(const Type& type, Use use) {
  if (type.kind == Kind::kUuid) return use(Uuid{});
  if (type.kind == Kind::kRetentionPolicy) return use(RetentionPolicy{});
  if (type.kind == Kind::kProposedMember) return use(SetProposal::Member{});
  if (type.kind == Kind::kFloat) return type.size == 4 ? use(float{}) : use(double{});
  if (type.size == 1) return use(std::uint8_t{});
  if (type.size == 2) return use(std::uint16_t{});
  return type.size == 4 ? use(std::uint32_t{}) : use(std::uint64_t{});
}

template <typename T>
auto stored(const T& value) {
  if constexpr (std::is_arithmetic_v<T>)
    return value;
  else
    return to_wire(value);
}

template <typename T>
void restore(const Type& type, const std::uint8_t* from, void* to) {
  if constexpr (!std::is_arithmetic_v<T>)
    *static_cast<T*>(to) = from_wire(load<decltype(stored(T{}))>(from));
  else if (type.kind == Kind::kBool)
    *static_cast<bool*>(to) = *from != 0;
  else
    std::memcpy(to, from, sizeof(T));
}

// Writes a text, a vector or a table, and returns its offset.
uoffset_t write_apart(flatbuffers::FlatBufferBuilder& out, Format format, const Type& type,
                      const void* value) {
  if (type.kind == Kind::kText) return out.CreateString(*static_cast<const std::string*>(value)).o;
  if (type.kind == Kind::kStruct) return write_table(out, format, type.layout(), value);
  const Items items = type.items(value);
  if (is_inline(*type.item)) {
    return with_inline_type(*type.item, [&]<typename T>(T) {
      const T* const first = static_cast<const T*>(items.first);
      if constexpr (std::is_arithmetic_v<T>) {
        const T none{};
        return out.CreateVector(items.count == 0 ? &none : first, items.count).o;
      } else {
        std::vector<decltype(stored(T{}))> structs(items.count);
        for (std::size_t i = 0; i < items.count; ++i) structs[i] = stored(first[i]);
        return out.CreateVectorOfStructs(structs).o;
      }
    });
  }
  std::vector<flatbuffers::Offset<void>> places(items.count);
  for (std::size_t i = 0; i < items.count; ++i)
    places[i] = write_apart(out, format, *type.item, shifted(items.first, i * type.item->size));
  return out.CreateVector(places).o;
}

// Omits a number that equals `by_default`, unless that is null.
void add_inline(flatbuffers::FlatBufferBuilder& out, voffset_t field, const Type& type,
                const void* value, const void* by_default) {
  with_inline_type(type, [&]<typename T>(T) {
    if constexpr (!std::is_arithmetic_v<T>) {
      const auto item = stored(*static_cast<const T*>(value));
      out.AddStruct(field, &item);
    } else if (by_default == nullptr) {
      out.AddElement(field, load<T>(value));
    } else {
      out.AddElement(field, load<T>(value), load<T>(by_default));
    }
  });
}

bool is_empty(const Type& type, const void* value) {
  if (type.kind == Kind::kText) return static_cast<const std::string*>(value)->empty();
  return type.kind == Kind::kVector && type.items(value).count == 0;
}

// Reads the text, vector or table at `data`.
bool read_apart(flatbuffers::Verifier& verifier, Format format, const Type& type, const void* data,
                void* value) {
  if (type.kind == Kind::kStruct) {
    return read_table(verifier, format, type.layout(),
                      *static_cast<const flatbuffers::Table*>(data), value);
  }
  if (type.kind == Kind::kText) {
    const auto* text = static_cast<const flatbuffers::String*>(data);
    if (!verifier.VerifyString(text)) return false;
    static_cast<std::string*>(value)->assign(text->c_str(), text->size());
    return true;
  }
  const Type& item = *type.item;
  if (is_inline(item)) {
    return with_inline_type(item, [&]<typename T>(T) {
      using Stored = decltype(stored(T{}));
      const auto* items = static_cast<const flatbuffers::Vector<Stored>*>(data);
      if (!verifier.VerifyVector(items)) return false;
      void* const first = type.append(value, items->size());
      for (std::size_t i = 0; i < items->size(); ++i)
        restore<T>(item, items->Data() + i * sizeof(Stored), shifted(first, i * sizeof(T)));
      return true;
    });
  }
  const auto* items =
      static_cast<const flatbuffers::Vector<flatbuffers::Offset<flatbuffers::Table>>*>(data);
  if (!verifier.VerifyVector(items)) return false;
  // The vector grows item by item, so that a false count cannot claim much memory.
  for (uoffset_t i = 0; i < items->size(); ++i) {
    if (!read_apart(verifier, format, item, items->Get(i), type.append(value, 1))) return false;
  }
  return true;
}

bool read_field(flatbuffers::Verifier& verifier, Format format, const flatbuffers::Table& table,
                voffset_t field, const Type& type, void* value) {
  if (!table.CheckField(field)) return true;
  if (type.kind == Kind::kOptional)
    return read_field(verifier, format, table, field, *type.item, type.append(value, 1));
  if (!is_inline(type)) {
    return table.VerifyOffset(verifier, field) &&
           read_apart(verifier, format, type, table.GetPointer<const void*>(field), value);
  }
  return with_inline_type(type, [&]<typename T>(T) {
    using Stored = decltype(stored(T{}));
    if (!table.VerifyField<Stored>(verifier, field, alignof(Stored))) return false;
    restore<T>(type, table.GetAddressOf(field), value);
    return true;
  });
}

void order_fields(Format format, Layout::Fields& fields) {
  const std::size_t count = fields.all.size();
  assert(count <= kMaxFields);
  for (std::size_t step = 0; step < count; ++step) {
    const std::size_t i = format == Format::kLog ? step : count - 1 - step;
    if (fields.all[i].type->kind > Kind::kOptional) fields.outside.push_back(i);
  }
  // As flatc orders them: the widest first, and of those the last. Everything but a number counts
  // as wide as an offset.
  for (std::size_t width = 8; width > 0; width /= 2) {
    for (std::size_t i = count; i-- > 0;) {
      const Type& type = *fields.all[i].type;
      if ((is_number(type) ? type.size : sizeof(uoffset_t)) == width) fields.inside.push_back(i);
    }
  }
}

}  // namespace

const Layout& make_layout(const void* by_default, std::size_t first_omittable,
                          std::initializer_list<Member> members) {
  // It is never freed, because threads can still use it while the process exits.
  Layout& layout = *new Layout{by_default, first_omittable};
  for (const Format format : {Format::kLog, Format::kProposal}) {
    auto& fields = format == Format::kLog ? layout.in_log : layout.in_proposal;
    for (const auto& [type, address] : members) {
      const auto offset = static_cast<std::size_t>(static_cast<const char*>(address) -
                                                   static_cast<const char*>(by_default));
      if (type->kind != Kind::kStruct ||
          (format == Format::kProposal && type == &Described<TopicName>::kType)) {
        fields.all.push_back({type, offset});
        continue;
      }
      for (const Layout::Field& inner : type->layout().fields(format).all)
        fields.all.push_back({inner.type, offset + inner.offset});
    }
    order_fields(format, fields);
  }
  return layout;
}

uoffset_t write_table(flatbuffers::FlatBufferBuilder& out, Format format, const Layout& layout,
                      const void* value) {
  const Layout::Fields& fields = layout.fields(format);
  std::array<uoffset_t, kMaxFields> places;  // set only for the fields that are outside
  for (const std::size_t i : fields.outside) {
    const auto& [type, offset] = fields.all[i];
    const void* const member = shifted(value, offset);
    const bool omitted = i >= layout.first_omittable && is_empty(*type, member);
    places[i] = omitted ? 0 : write_apart(out, format, *type, member);
  }
  const uoffset_t start = out.StartTable();
  for (const std::size_t i : fields.inside) {
    const auto& [type, offset] = fields.all[i];
    const void* const member = shifted(value, offset);
    if (is_inline(*type)) {
      add_inline(out, field_at(i), *type, member, shifted(layout.by_default, offset));
    } else if (type->kind != Kind::kOptional) {
      out.AddOffset(field_at(i), flatbuffers::Offset<void>(places[i]));
    } else if (const Items present = type->items(member); present.count > 0) {
      add_inline(out, field_at(i), *type->item, present.first, nullptr);
    }
  }
  return out.EndTable(start);
}

bool read_table(flatbuffers::Verifier& verifier, Format format, const Layout& layout,
                const flatbuffers::Table& table, void* value) {
  if (!table.VerifyTableStart(verifier)) return false;
  std::size_t index = 0;
  for (const auto& [type, offset] : layout.fields(format).all) {
    if (!read_field(verifier, format, table, field_at(index++), *type, shifted(value, offset)))
      return false;
  }
  return verifier.EndTable();
}

}  // namespace andyx::server::table
