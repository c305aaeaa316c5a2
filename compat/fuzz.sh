#!/usr/bin/env bash
# Runs every fuzz target of the module for FUZZTIME each (20s), one after the other.
#
#   compat/fuzz.sh [build]
#
# With "build" it only compiles the binaries into FUZZDIR. A later run with the same FUZZDIR and FUZZTIME uses them.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go} time=${FUZZTIME:-20s} targets=0 status=0 work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
[ "${1:-}" != build ] || : "${FUZZDIR:?must be an absolute path}"
corpus=$("$go" env GOCACHE)/fuzz/$("$go" list -m)
for package in $(grep -rlE '^func Fuzz' --include='*_test.go' --exclude-dir='.?*' . | xargs -n1 dirname | sort -u); do
  # One instrumented binary runs all targets of the package. For a fixed number of inputs only that package is
  # instrumented, because rebuilding all its dependencies would take longer than the run.
  instrument=(-fuzz .)
  [[ $time != *x ]] || instrument=("-gcflags=$package=-d=libfuzzer")
  binary=${FUZZDIR:-$work}/$package/fuzz.test
  [ -x "$binary" ] || "$go" test -c -vet=off "${instrument[@]}" -ldflags=-w -o "$binary" "$package"
  [ "${1:-}" != build ] || continue
  for target in $(grep -hoE '^func Fuzz[A-Za-z0-9_]*' "$package"/*_test.go | cut -d' ' -f2 | sort -u); do
    echo "== $package $target"
    (cd "$package" && "$binary" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "$time" \
      -test.fuzzminimizetime 1x -test.fuzzcachedir "$corpus/$package") || status=1
    targets=$((targets + 1))
  done
  rm "$binary"
done
[ "${1:-}" != build ] || exit 0
echo "$targets fuzz targets ran for $time each"
exit $status
