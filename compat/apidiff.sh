#!/usr/bin/env bash
# Fails if the exported Go API has changed incompatibly since any of the given commits.
#
#   compat/apidiff.sh APIDIFF COMMIT...
#   compat/apidiff.sh --filter    applies only the filter below to standard input
set -euo pipefail

# Drops each change whose two sides differ only in the directory of an internal package. No other module can import such
# a package, so none can name its types.
drop_moves() {
  awk '{
    line = $0
    gsub(/[[:alnum:]_.~\/-]*\/internal\/([[:alnum:]_-]+\/)*/, "internal/", line)
    if (line != $0 && sub(/^- [^ ]+: (type )?changed from /, "", line) && split(line, side, " to ") == 2 && side[1] == side[2]) {
      split(substr($0, index($0, "changed from ") + 13), side, " to ")
      if (side[1] != side[2]) next
    }
    print
  }'
}
if [ "$1" = --filter ]; then
  drop_moves
  exit
fi

cd "$(dirname "$0")/.."
apidiff=$1 module=$("${GO:-go}" list -m) work=$(mktemp -d) status=0
trap 'rm -rf "$work"' EXIT
"$apidiff" -m -w "$work/current" "$module"
for base in "${@:2}"; do
  # A release never changes, so its API is kept beside the tool that wrote it.
  released=$(dirname "$apidiff")/$("${GO:-go}" env GOVERSION)-$base.api
  if [ ! -s "$released" ]; then
    git archive --prefix="$base/" "$base" | tar -x -C "$work"
    # With the flags of compat/release.sh, so that the release is compiled once.
    (cd "$work/$base" && GOFLAGS="${GOFLAGS:-} '-gcflags=$module/...=-l -dwarf=false'" "$apidiff" -m -w "$released.$$" "$module")
    mv "$released.$$" "$released"
  fi
  # apidiff exits with 0 whatever it finds.
  changes=$("$apidiff" -m -incompatible "$released" "$work/current" 2> >(grep -v "^Ignoring internal package" >&2) | drop_moves)
  if [ -n "$changes" ]; then
    printf 'incompatible API changes since %s:\n%s\n' "$base" "$changes"
    status=1
  else
    echo "no incompatible API changes since $base"
  fi
done
exit $status
