// Which topics have lost the last complete replica of a partition together with its disk. Those
// messages cannot be counted, so only the time is recorded. It is a setting that no client can set
// or list. Pure; any thread.
#pragma once

#include "server/core/metadata/image.h"

namespace andyx::server {

// Returns the time of the topic's latest such loss, or 0 if it has had none.
TimeUs given_up_us(const Topic& topic);
// Records a loss with a time that differs from all earlier ones.
void note_given_up(Image& image, TopicId topic, TimeUs now_us);
// Forgets the topic's loss if it has this time, because the user has accepted it.
void forget_given_up(Image& image, TopicId topic, TimeUs loss_us);

}  // namespace andyx::server
