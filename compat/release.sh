#!/usr/bin/env bash
# Prints the path of each released commit's binary, and builds it from git history unless an earlier run has.
# All checkouts share the binaries. Each appears whole or not at all, so runs may overlap.
#
#   compat/release.sh COMMIT...
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go} work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export CGO_ENABLED=0 GOWORK=off
cache=${XDG_CACHE_HOME:-$HOME/.cache}/sluice/releases/own-json-$("$go" env GOVERSION GOOS GOARCH | tr -cs 'a-zA-Z0-9.' -)

for commit; do
  binary=$cache$commit/sluice
  if [ ! -x "$binary" ]; then
    mkdir -p "$(dirname "$binary")"
    experiment=$(compat/checkout.sh "$commit" "$work/$commit")
    # With -trimpath the build cache is independent of the temporary directory. The other flags shorten the compilation.
    GOEXPERIMENT=$experiment "$go" -C "$work/$commit" build -trimpath -buildvcs=false '-gcflags=github.com/sluicelog/sluice/...=-l -dwarf=false' \
      -o "$binary.$$" ./cmd/sluice >&2
    mv "$binary.$$" "$binary"
  fi
  echo "$binary"
done
