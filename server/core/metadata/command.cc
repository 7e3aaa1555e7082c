#include "server/core/metadata/command.h"

#include "protocol/base/limits.h"
#include "server/core/metadata/struct_table.h"

namespace andyx::server {

namespace {

// Describes one of the types of a Command or a Wish.
template <typename Value>
struct Alternative {
  const table::Layout& (*layout)();
  Value (*create)();
};

template <typename Value, typename T>
Value create_alternative() {
  return T{};
}

template <typename Value, typename... Types>
const Alternative<Value>& alternative_at(std::size_t index, const OneOf<Types...>* /*list*/) {
  static constexpr Alternative<Value> kAll[] = {
      {table::layout_of<Types>, create_alternative<Value, Types>}...};
  assert(index < sizeof...(Types));
  return kAll[index];
}

template <typename Value>
std::uint32_t write_alternative(flatbuffers::FlatBufferBuilder& out, table::Format format,
                                const Value& value) {
  return table::write_table(out, format, alternative_at<Value>(value.index(), &value).layout(),
                            value.address());
}

// Returns nothing if the table is malformed.
template <typename Value>
std::optional<Value> read_alternative(flatbuffers::Verifier& verifier, table::Format format,
                                      std::size_t number, const wire::Members& members) {
  const auto& alternative = alternative_at<Value>(number - 1, static_cast<const Value*>(nullptr));
  Value value = alternative.create();
  // Nothing shares the value yet, so it can still be changed.
  if (!table::read_table(verifier, format, alternative.layout(),
                         reinterpret_cast<const flatbuffers::Table&>(members),
                         const_cast<void*>(value.address())))
    return std::nullopt;
  return value;
}

std::uint8_t alternative_number(const IndexedValue& value) {
  return static_cast<std::uint8_t>(value.index() + 1);
}

}  // namespace

std::vector<std::uint8_t> encode_wish(const Wish& wish) {
  flatbuffers::FlatBufferBuilder out;
  const std::uint32_t members = write_alternative(out, table::Format::kProposal, wish);
  out.Finish(wire::CreateWish(out, kWishVersion, alternative_number(wish), members));
  return {out.GetBufferPointer(), out.GetBufferPointer() + out.GetSize()};
}

Result<Wish> decode_wish(ByteSpan bytes) {
  const auto damaged = [] {
    return fail(ErrorCode::kBadArgument,
                "a metadata change that another node forwarded is malformed",
                "Try again. If the error persists, report it together with the logs of "
                "both nodes.");
  };
  const std::vector<std::uint8_t> aligned(bytes.begin(), bytes.end());
  flatbuffers::Verifier verifier(aligned.data(), aligned.size(), limits::kFrameVerifyDepth,
                                 limits::kFrameVerifyTables);
  if (!verifier.VerifyBuffer<wire::Wish>()) return damaged();
  const wire::Wish& from = *flatbuffers::GetRoot<wire::Wish>(aligned.data());
  const bool known = from.number() > 0 && from.number() <= Wish::kAlternatives;
  if (from.version() > kWishVersion || !known) {
    return fail(ErrorCode::kUnsupportedVersion,
                "another node forwarded a metadata change that this node does not "
                "support (format version " +
                    std::to_string(from.version()) + ")",
                "Upgrade all nodes of the cluster, then try again.");
  }
  const auto wish =
      read_alternative<Wish>(verifier, table::Format::kProposal, from.number(), *from.members());
  if (!wish) return damaged();
  return *wish;
}

EntryBytes encode_entry(const EntryHead& head, const Command& command) {
  flatbuffers::FlatBufferBuilder out;
  const std::uint32_t members = write_alternative(out, table::Format::kLog, command);
  const wire::Id128 command_id = to_wire(head.command_id);
  const wire::Id128 cluster_id = to_wire(head.cluster_id);
  out.Finish(wire::CreateEntry(out, kEntryVersion, &command_id, &cluster_id, head.time_us,
                               head.previous_hash, alternative_number(command), members));
  return {out.GetBufferPointer(), out.GetBufferPointer() + out.GetSize()};
}

std::optional<ReadEntry> decode_entry(ByteSpan bytes) {
  flatbuffers::Verifier verifier(bytes.data(), bytes.size(), limits::kFrameVerifyDepth,
                                 limits::kFrameVerifyTables);
  if (!verifier.VerifyBuffer<wire::Entry>()) return std::nullopt;
  const wire::Entry& entry = *flatbuffers::GetRoot<wire::Entry>(bytes.data());
  ReadEntry read{.version = entry.version(),
                 .number = entry.number(),
                 .head = {from_wire(*entry.command_id()), from_wire(*entry.cluster_id()),
                          entry.time_us(), entry.previous_hash()},
                 .command = {}};
  if (read.number == 0 || read.number > Command::kAlternatives) return read;
  read.command =
      read_alternative<Command>(verifier, table::Format::kLog, read.number, *entry.command());
  if (!read.command) return std::nullopt;
  return read;
}

bool adds_something(const EntryBytes& entry) {
  const auto adds = [](const auto& command) { return requires { command.kAdds; }; };
  const auto read = decode_entry(entry);
  return read && read->command && read->command->visit(adds);
}

}  // namespace andyx::server
