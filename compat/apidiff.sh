#!/usr/bin/env bash
# Fails if the exported Go API has changed incompatibly since any of the given commits.
#
#   compat/apidiff.sh APIDIFF COMMIT...
set -euo pipefail
cd "$(dirname "$0")/.."
apidiff=$1 module=$("${GO:-go}" list -m) work=$(mktemp -d) status=0
trap 'rm -rf "$work"' EXIT
"$apidiff" -m -w "$work/current" "$module"
for base in "${@:2}"; do
  git archive --prefix="$base/" "$base" | tar -x -C "$work"
  (cd "$work/$base" && "$apidiff" -m -w "$work/released" "$module")
  # apidiff exits with 0 whatever it finds.
  changes=$("$apidiff" -m -incompatible "$work/released" "$work/current" 2> >(grep -v "^Ignoring internal package" >&2))
  if [ -n "$changes" ]; then
    printf 'incompatible API changes since %s:\n%s\n' "$base" "$changes"
    status=1
  else
    echo "no incompatible API changes since $base"
  fi
done
exit $status
