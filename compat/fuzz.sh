#!/usr/bin/env bash
# Runs every fuzz target of the module for FUZZTIME each (20s), one after the other.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go} time=${FUZZTIME:-20s} targets=0 status=0 work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
corpus=$("$go" env GOCACHE)/fuzz/$("$go" list -m)
for package in $(grep -rlE '^func Fuzz' --include='*_test.go' --exclude-dir='.?*' . | xargs -n1 dirname | sort -u); do
  # One instrumented binary runs all targets of the package. For a fixed number of inputs only that package is
  # instrumented, because rebuilding all its dependencies would take longer than the run.
  instrument=(-fuzz .)
  [[ $time != *x ]] || instrument=("-gcflags=$package=-d=libfuzzer")
  "$go" test -c -vet=off "${instrument[@]}" -ldflags=-w -o "$work/fuzz.test" "$package"
  for target in $(grep -hoE '^func Fuzz[A-Za-z0-9_]*' "$package"/*_test.go | cut -d' ' -f2 | sort -u); do
    echo "== $package $target"
    (cd "$package" && "$work/fuzz.test" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "$time" \
      -test.fuzzminimizetime 1x -test.fuzzcachedir "$corpus/$package") || status=1
    targets=$((targets + 1))
  done
done
echo "$targets fuzz targets ran for $time each"
exit $status
