// Muted problems and accepted losses, which are stored among the settings of the cluster's scope.
// Pure; any thread.
#pragma once

#include <string_view>
#include <vector>

#include "server/core/metadata/command.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// Returns an entry without any effect if there is none.
ProblemMute find_mute(const Image& image, std::string_view problem);
// Includes the entries that have expired since the last change.
std::vector<ProblemMute> list_mutes(const Image& image);
// Lowers the accepted total of discarded messages by those of a topic, so that it cannot hide a
// later loss.
void forget_accepted_discards(Image& image, const Topic& deleted);

}  // namespace andyx::server
