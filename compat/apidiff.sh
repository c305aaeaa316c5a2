#!/usr/bin/env bash
# Fails if the exported Go API has changed incompatibly since a commit.
#
#   compat/apidiff.sh APIDIFF COMMIT
set -euo pipefail
cd "$(dirname "$0")/.."
apidiff=$1 base=$2 module=$("${GO:-go}" list -m) work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git archive --prefix=source/ "$base" | tar -x -C "$work"
(cd "$work/source" && "$apidiff" -m -w "$work/released" "$module")
# apidiff exits with 0 whatever it finds.
changes=$("$apidiff" -m -incompatible "$work/released" "$module")
if [ -n "$changes" ]; then
  printf 'incompatible API changes since %s:\n%s\n' "$base" "$changes"
  exit 1
fi
echo "no incompatible API changes since $base"
