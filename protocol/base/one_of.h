// An immutable value of one of many types. It replaces std::variant for lists of dozens of types,
// where the variant's special members and visitation cost thousands of instantiated functions.
// Copies share the value, so they are cheap, and no instance is ever empty. Any thread.
#pragma once

#include <cassert>
#include <cstddef>
#include <memory>
#include <type_traits>
#include <utility>

namespace andyx {

// The part of OneOf that does not depend on the types.
class IndexedValue {
 public:
  // Returns the position of the value's type in the list, from 0.
  std::size_t index() const { return index_; }
  const void* address() const { return value_.get(); }

  // There is no move, because it would leave the source without a value.
  IndexedValue(const IndexedValue&) = default;
  IndexedValue& operator=(const IndexedValue&) = default;

 protected:
  IndexedValue(std::size_t index, const void* value, void (*deleter)(const void*))
      : index_(index), value_(value, deleter) {}

  template <typename T>
  static void destroy(const void* value) {
    delete static_cast<const T*>(value);
  }
  template <typename Returned, typename Visitor, typename T>
  static Returned call(const Visitor& visitor, const void* value) {
    return visitor(*static_cast<const T*>(value));
  }

 private:
  std::size_t index_;
  std::shared_ptr<const void> value_;
};

template <typename First, typename... Others>
class OneOf : public IndexedValue {
  // The built-in trait saves an instantiation of std::is_same for each pair of types.
  template <typename T>
  static constexpr std::size_t kIndexOf = [] {
    std::size_t position = 0;
    for (const bool same : {__is_same(T, First), __is_same(T, Others)...}) {
      if (same) break;
      ++position;
    }
    return position;
  }();

 public:
  static constexpr std::size_t kAlternatives = 1 + sizeof...(Others);

  OneOf() : OneOf(First{}) {}
  template <typename Given, typename T = std::remove_cvref_t<Given>>
    requires(kIndexOf<T> < kAlternatives)
  OneOf(Given&& value)  // NOLINT(bugprone-forwarding-reference-overload): it is constrained.
      : IndexedValue(kIndexOf<T>, new T(std::forward<Given>(value)), destroy<T>) {}

  template <typename T>
  bool holds() const {
    static_assert(kIndexOf<T> < kAlternatives, "the type is not in the list");
    return index() == kIndexOf<T>;
  }
  // Returns null if the value has another type.
  template <typename T>
  const T* get_if() const {
    return holds<T>() ? static_cast<const T*>(address()) : nullptr;
  }
  template <typename T>
  const T& get() const {
    assert(holds<T>());
    return *static_cast<const T*>(address());
  }

  // Calls `visitor` with the value, and returns its result.
  template <typename Visitor>
  auto visit(const Visitor& visitor) const {
    using Returned = decltype(visitor(std::declval<const First&>()));
    static constexpr Returned (*kCalls[])(const Visitor&, const void*) = {
        call<Returned, Visitor, First>, call<Returned, Visitor, Others>...};
    return kCalls[index()](visitor, address());
  }
};

}  // namespace andyx
