#include "storage/space/live_data.h"

#include <algorithm>
#include <tuple>

#include "protocol/base/try.h"
#include "storage/lost_originals.h"

namespace andyx::storage {

bool is_live(const LogTable& table, const RunRow& row) {
  const auto state = table.state(row.log);
  return state && row.run.end > state->start_offset && row.run.first < state->end_offset;
}

Result<std::vector<Place>> live_places(const ShardParts& parts, Generation generation) {
  auto rows = parts.database.runs_of(generation);
  ANDYX_TRY(rows);
  if (std::erase_if(*rows, [&](const RunRow& row) { return !is_live(parts.table, row); }) > 0) {
    // These have not been swept yet, so the new start or the drop may not have been synced.
    ANDYX_TRY(parts.writer.call([&writer = parts.writer] {
      RoundBatch nothing;
      return writer.commit_task(nothing, {});
    }));
  }
  std::vector<Place> places;
  for (const auto& [log, run] : *rows) {
    ANDYX_TRY(parts.database.visit_places(log, run, [&](Offset, const std::optional<Place>& place) {
      if (place) places.push_back(*place);
    }));
  }
  // These are read last, because a run can become an original meanwhile.
  const auto originals = originals_in(parts.database, generation);
  ANDYX_TRY(originals);
  for (const auto& [log, run] : *originals) {
    const Status listed =
        parts.database.visit_places(log, run, [&](Offset, const std::optional<Place>& place) {
          if (place && parts.database.segments().has(place->file, 0)) places.push_back(*place);
        });
    // An original cannot return without its row.
    if (!listed && listed.error().code != ErrorCode::kCorrupt) ANDYX_TRY(listed);
  }
  std::ranges::sort(
      places, {}, [](const Place& place) { return std::tie(place.file, place.record, place.at); });
  places.erase(std::ranges::unique(places).begin(), places.end());
  return places;
}

}  // namespace andyx::storage
