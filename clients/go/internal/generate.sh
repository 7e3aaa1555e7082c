#!/bin/sh
# Generates the types of wire_types.txt into internal/protocol. With --check it compares, and changes nothing.
# The tree has the output of flatc 2.0.8.
set -eu
cd "$(dirname "$0")"
schema=../../../protocol/schema
new=$(mktemp -d)
trap 'rm -rf "$new"' EXIT
flatc --go --go-namespace protocol -o "$new/all" "$schema"/*.fbs
mkdir "$new/protocol"
types=$(grep -v '^#' wire_types.txt)
for name in $types; do mv "$new/all/protocol/$name.go" "$new/protocol"; done
if [ "${1:-}" = --check ]; then
  diff -r "$new/protocol" protocol
else
  rm -rf protocol
  mv "$new/protocol" protocol
fi
