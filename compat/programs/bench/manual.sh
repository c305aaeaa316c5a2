#!/usr/bin/env bash
# Measures every figure of the README and the benchmark pages; see `make bench CASE=manual`. The arguments choose parts, and
# $BENCH adds flags for bin/bench. A failed part does not end the run, but sets the exit status.
set -uo pipefail
cd "$(dirname "$0")/../../.." || exit
eval "more=(${BENCH:-})" # It may have quoted patterns.

# A compiler would disturb a measurement, so each benchmark is built before it starts.
go_bench() {
  local package=$1 binary=$PWD/bin/${1##*/}.test
  shift
  "${GO:-go}" test -vet=off -tags synctests -c -o "$binary" "./$package" && (cd "$package" && "$binary" -test.run '^$' "$@")
}

measure() {
  case $1 in
  clients) bin/bench -clients -pairs 3 -warm 7m "${more[@]}" 2>&1 | tee bin/clients.txt ;;
  local) bin/bench -manual -spell 3s -warm 20m -samples 5 -gb 5 -relaxed=false -catch-up 0 -paced 0 -steady-pairs 3 "${more[@]}" ;;
  requests) bin/bench -only '^requests' "${more[@]}" ;;
  storm) TMPDIR=/dev/shm bin/bench -only storm -kafka=false -with sluice.memory.limit.bytes=1073741824 "${more[@]}" ;;
  cache) bin/bench -manual -only '^sustained$' -kafka=false -with sluice.page.cache.bytes=1073741824 -gb 5 -relaxed=false -catch-up 0 -paced 0 "${more[@]}" ;;
  deployed) bin/bench -deployed -pairs 1 -warm 20m -deployed-results bin/deployed.json "${more[@]}" ;;
  volume) bin/bench -volume -pairs 1 -warm 10m -only '^RF 1, (300 .*|12 .*|2000 .*one volume)|background' "${more[@]}" ;;
  full) bin/bench -full -pairs 1 -full-sizes 1 -only 'memory|crash|clean stop' "${more[@]}" ;;
  distance) bin/bench -distances 1,30,70 -pairs 1 -warm 20m "${more[@]}" ;;
  zones) bin/bench -zones "${more[@]}" ;;
  age) TMPDIR=/dev/shm bin/bench -age -age-scale 0.1 "${more[@]}" ;;
  schemas) go_bench cmd/sluice/broker/api -test.bench Validation -test.benchtime 50x -test.count 3 ;;
  scale) go_bench compat/suites/scale -test.bench 'Scale|Brokers' -test.benchtime 1x ;;
  lookup) SLUICE_BENCH_KEYS=10000000 go_bench log/store -test.bench 'Lookup$' -test.benchtime 20000x ;;
  *) echo "there is no part named $1" >&2 && false ;;
  esac
}

# The flags in $BENCH mean something else in each part, so without a choice of parts they apply to the first alone.
[ $# -gt 0 ] || [ ${#more[@]} = 0 ] || set -- local
[ $# -gt 0 ] || set -- clients local requests storm cache deployed volume full distance zones age schemas scale lookup

failed=
for part; do
  echo "== $part starts at $SECONDS s"
  measure "$part" || failed+=" $part"
done
echo "== ${failed:+FAILED:$failed; }ended at $SECONDS s"
[ -z "$failed" ]
