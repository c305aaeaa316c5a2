#!/usr/bin/env bash
# Repeats the matching tests of one package while busy processes compete for the CPU, and prints each failed run.
#
#   compat/stress.sh PACKAGE PATTERN COUNT [LOAD]
#
# LOAD is the number of busy processes, by default one for each core. Each run is a new process, so a panic ends only that run.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go} package=${1:-} pattern=${2:-} count=${3:-} load=${4:-$(getconf _NPROCESSORS_ONLN)}
die() { echo "stress: $*" >&2; exit 2; }
[[ -n $package && -n $pattern && $count =~ ^[1-9][0-9]*$ && $load =~ ^[0-9]+$ ]] ||
  die "usage: make stress PKG=./log/store RUN=TestName [COUNT=30] [LOAD=2]"
[[ ! -d $package || $package == [./]* ]] || package=./$package
dir=$("$go" list -f '{{.Dir}}' "$package")
[ -d "$dir" ] || die "PKG must name exactly one package"

work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
"$go" test -c -vet=off -ldflags=-w -o "$work/test" "$package"
[ -x "$work/test" ] || die "$package has no tests"

# A package with tests in bubbles needs the binary only for tests named OnBinary.
needs_binary() {
  local deps
  deps=$("$go" list -deps -test "$package")
  grep -q '/compat/rigs/cluster$' <<<"$deps" || return
  ! grep -q '/compat/rigs/bubble$' <<<"$deps" || [[ $(cd "$dir" && "$work/test" -test.list "${pattern%%/*}") == *OnBinary* ]]
}
# Without SLUICE_BIN, each run would link the broker again.
if [ -z "${SLUICE_BIN:-}" ] && needs_binary; then
  export SLUICE_BIN=$work/sluice
  "$go" build -tags= -buildvcs=false -o "$SLUICE_BIN" ./cmd/sluice
fi

# The load ends with this script, even after kill -9.
for ((i = 0; i < load; i++)); do
  while kill -0 $$ 2>/dev/null; do :; done &
done

failed=0
for ((run = 1; run <= count; run++)); do
  (cd "$dir" && exec "$work/test" -test.v -test.timeout 10m -test.run "$pattern") >"$work/output" 2>&1 &
  if ! wait $!; then
    failed=$((failed + 1))
    echo "== run $run of $count failed"
    cat "$work/output"
  elif grep -q '^testing: warning: no tests to run' "$work/output"; then
    die "no test of $package matches $pattern"
  elif ! grep -q -- '^--- PASS' "$work/output"; then
    cat "$work/output"
    die "every test that matches $pattern was skipped"
  fi
done
echo "$failed of $count runs failed, in $SECONDS s with $load busy processes"
[ $failed = 0 ]
