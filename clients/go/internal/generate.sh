#!/bin/sh
# Makes internal/protocol anew from protocol/schema. With --check it compares, and changes nothing.
# The tree has the output of flatc 2.0.8.
set -eu
cd "$(dirname "$0")"
schema=../../../protocol/schema
new=$(mktemp -d)
trap 'rm -rf "$new"' EXIT
flatc --go --go-namespace protocol -o "$new" "$schema"/*.fbs
grep -v '^#' ../../node_messages.txt | while read -r name; do rm "$new/protocol/$name.go"; done
if [ "${1:-}" = --check ]; then
  diff -r "$new/protocol" protocol
else
  rm -rf protocol
  mv "$new/protocol" protocol
fi
