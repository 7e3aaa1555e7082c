// A table of text with aligned columns, for people. One thread.
#pragma once

#include <string>
#include <vector>

namespace andyx::tools {

class Table {
 public:
  // Marks before a column's name say how it is shown; they are not shown themselves:
  //   >  aligned to the right (numbers)
  //   +  in wide tables only
  //   ?  in others only where a row says something: not "0", "-", "?" or nothing
  //   ~  may be cut at its end so that a line has no more than 100 letters; the last one only
  explicit Table(std::vector<std::string> columns, bool wide = false);

  // Escapes the control characters in the cells.
  void add(std::vector<std::string> row);  // asserts as many cells as columns

  // Header and rows, each line ended by LF, without trailing blanks.
  std::string text() const;

 private:
  struct Column {
    std::string name;
    bool right = false, only_wide = false, if_any = false, may_be_cut = false;
  };
  bool is_shown(std::size_t column) const;

  std::vector<Column> columns_;
  bool wide_;
  std::vector<std::vector<std::string>> rows_;
};

}  // namespace andyx::tools
