// What the calls of administration share: ask, wait, and make a value of the answer. For .cc files.
#pragma once

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "clients/cpp/src/admin_values.h"
#include "clients/cpp/src/client_impl.h"
#include "clients/cpp/src/request.h"
#include "protocol/base/try.h"

namespace andyx::client {

using Repeat = Cluster::Repeat;

// Sends a request and waits. Calls `take(context, reply)` on the client's thread, unless the
// request fails. It is not a template, so that the many kinds of request share its code.
inline Status ask_for_frame(ClientImpl& client, NodeId node, Fill fill, Repeat repeat,
                            std::uint32_t extra_ms, void (*take)(void*, const ReplyFrame&),
                            void* context) {
  const Result<bool> taken = client.wait<bool>(
      [&client, node, fill = std::move(fill), repeat, extra_ms, take, context](const auto& done) {
        client.cluster().call(
            node, fill, repeat,
            [take, context, done](Reply reply) {
              if (!reply) return done(std::unexpected(Error(reply.error())));
              take(context, *reply);
              done(true);
            },
            extra_ms);
      });
  if (!taken) return std::unexpected(taken.error());
  return {};
}

// Asks and waits; `convert` makes the value of the reply's frame.
template <typename T, typename Convert>
Result<T> ask(ClientImpl& client, NodeId node, Fill fill, Repeat repeat, Convert convert,
              std::uint32_t extra_ms = 0) {
  struct Context {
    Convert& convert;
    Result<T> result;
  } context{convert, std::unexpected(Error{})};
  const auto take = [](void* address, const ReplyFrame& reply) {
    Context& to = *static_cast<Context*>(address);
    to.result = to.convert(reply);
  };
  ANDYX_TRY(ask_for_frame(client, node, std::move(fill), repeat, extra_ms, take, &context));
  return std::move(context.result);
}

// A list that comes in several answers. `fill_after(after)` makes the request for what comes behind
// the entry `after` ("": the first ones), `convert` the entries of an answer and whether there are
// more, `name_of` says what an entry is named in `after`.
template <typename T>
struct Page {
  std::vector<T> entries;
  bool more = false;
};
template <typename T, typename FillAfter, typename Convert, typename NameOf>
Result<std::vector<T>> ask_pages(ClientImpl& client, FillAfter fill_after, Convert convert,
                                 NameOf name_of) {
  std::vector<T> all;
  for (;;) {
    const std::string after = all.empty() ? std::string() : name_of(all.back());
    Result<Page<T>> page = ask<Page<T>>(client, 0, fill_after(after), Repeat::kYes, convert);
    if (!page) return std::unexpected(page.error());
    std::ranges::move(page->entries, std::back_inserter(all));
    if (!page->more) return all;
    if (page->entries.empty() || name_of(all.back()) == after)
      return invalid_response("announces more entries but contains no new ones");
  }
}
// The same in one answer.
template <typename T, typename Convert>
Result<std::vector<T>> ask_all(ClientImpl& client, Fill fill, Repeat repeat, Convert convert) {
  auto page = ask<Page<T>>(client, 0, std::move(fill), repeat, convert);
  if (!page) return std::unexpected(page.error());
  return std::move(page->entries);
}
template <typename T, typename Convert>
Result<T> ask_one(ClientImpl& client, Fill fill, Repeat repeat, Convert convert) {
  auto all = ask_all<T>(client, std::move(fill), repeat, convert);
  if (!all) return std::unexpected(all.error());
  if (all->size() != 1) return invalid_response("does not contain exactly one entry");
  return std::move(all->front());
}
// For `convert`. `body`: null where the answer has another type.
template <typename T, typename Body, typename Entry>
Result<Page<T>> page_of(const Body* body,
                        const flatbuffers::Vector<flatbuffers::Offset<Entry>>* (Body::*entries)()
                            const,
                        T (*value_of)(const Entry&)) {
  if (body == nullptr) return unexpected_response("the request");
  Page<T> page;
  if constexpr (requires { body->more(); }) page.more = body->more();
  page.entries = values((body->*entries)(), value_of);
  return page;
}

// A request that is answered by Done.
inline Status ask_done(ClientImpl& client, Fill fill, Repeat repeat) {
  const auto done =
      ask<bool>(client, 0, std::move(fill), repeat, [](const ReplyFrame& reply) -> Result<bool> {
        if (reply.frame->body_as_Done() != nullptr) return true;
        return unexpected_response("the request");
      });
  if (!done) return std::unexpected(done.error());
  return {};
}

}  // namespace andyx::client
