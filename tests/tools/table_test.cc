#include "clients/text/table.h"

#include <doctest/doctest.h>

TEST_CASE("columns are as wide as their widest cell, numbers to the right, no trailing blanks") {
  andyx::tools::Table table({"NAME", ">COUNT", "STATE"});
  table.add({"a", "1", "ok"});
  table.add({"longer", "12345678", ""});
  CHECK(table.text() ==
        "NAME       COUNT  STATE\n"
        "a              1  ok\n"
        "longer  12345678\n");
}

TEST_CASE("some columns are for wide tables, some only for rows that say something") {
  for (const bool wide : {false, true}) {
    andyx::tools::Table table({"A", "+B", "?>C", "?D"}, wide);
    table.add({"a", "b", "0", "-"});
    table.add({"a", "b", "3", ""});
    CHECK(table.text() == (wide ? "A  B  C  D\na  b  0  -\na  b  3\n" : "A  C\na  0\na  3\n"));
  }
}

TEST_CASE("a long last cell is cut between letters, unless the table is wide") {
  std::string text;
  for (int i = 0; i < 60; ++i) text += "\u00e4b";  // 120 letters in 180 bytes
  andyx::tools::Table table({"NAME", "~WHY"}), wide({"NAME", "~WHY"}, true);
  table.add({"n", text});
  wide.add({"n", text});
  std::string kept;
  for (int i = 0; i < 46; ++i) kept += "\u00e4b";
  CHECK(table.text() == "NAME  WHY\nn     " + kept + "\u00e4\u2026\n");
  CHECK(wide.text() == "NAME  WHY\nn     " + text + "\n");
}
