// A way in that speaks lines, for whoever writes the next one: PING, APPEND, READ, ATTACH and ACK
// over a socket, on nothing but what the broker offers to every protocol.
//
//   PING                          PONG
//   AUTH MECHANISM DATA           AUTH DATA; one step of SASL, with - for the mechanism of later
//   ones APPEND TOPIC TEXT             STORED OFFSET READ TOPIC OFFSET             one MESSAGE
//   OFFSET TEXT for each, then END ATTACH TOPIC SUBSCRIPTION     ATTACHED, then a MESSAGE for each
//   that is delivered ACK OFFSET                    DONE
// Anything that fails: ERROR, the name of the code, and the message. Partition 0 of each topic
// only.
#pragma once

#include <memory>

#include "protocol/net/tcp.h"
#include "server/broker/session/door.h"

namespace andyx::server {
class CoreLoop;
}

namespace andyx::server::test {

// On the loop's thread; it is to own the door. Null: the address is taken.
std::unique_ptr<Door> open_line_door(CoreLoop& loop, const net::Address& address);

}  // namespace andyx::server::test
