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
cache=${XDG_CACHE_HOME:-$HOME/.cache}/sluice/releases/$("$go" env GOVERSION GOOS GOARCH | tr -cs 'a-zA-Z0-9.' -)

for commit; do
  # A release for Go 1.26 keeps that version's encoding/json. Otherwise both sides of a test would have the new one.
  export GOEXPERIMENT=$(git show "$commit:go.mod" | sed -n 's/^go 1\.26.*/nojsonv2/p')
  binary=$cache$commit${GOEXPERIMENT:+-$GOEXPERIMENT}/sluice
  if [ ! -x "$binary" ]; then
    mkdir -p "$work/$commit" "$(dirname "$binary")"
    git archive "$commit" | tar -x -C "$work/$commit"
    # With -trimpath the build cache is independent of the temporary directory. The other flags shorten the compilation.
    "$go" -C "$work/$commit" build -trimpath -buildvcs=false '-gcflags=github.com/sluicelog/sluice/...=-l -dwarf=false' \
      -o "$binary.$$" ./cmd/sluice >&2
    mv "$binary.$$" "$binary"
  fi
  echo "$binary"
done
