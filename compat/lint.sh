#!/usr/bin/env bash
# Runs golangci-lint on the Go files, tests included, that were added since a commit. A moved file is not new.
#
#   compat/lint.sh GOLANGCI_LINT COMMIT
set -euo pipefail
cd "$(dirname "$0")/.."
lint=$1 base=$2 config=$PWD/.golangci.yml work=$(mktemp -d) status=0
trap 'rm -rf "$work"' EXIT

# Each move is followed in its own commit, because a file may since have changed beyond recognition.
moves=(--name-status --find-renames -l0 --diff-filter=R)
{
  git ls-tree -r --name-only "$base"
  git log --reverse --topo-order --format= "${moves[@]}" "$base..HEAD" -- '*.go'
  git diff "${moves[@]}" HEAD -- '*.go'
} | awk -F'\t' 'NF == 1 || $2 in old { old[$NF]; print $NF }' | sort -u >"$work/old"
git ls-files '*.go' | sort | comm -23 - "$work/old" >"$work/new"

for module in $(git ls-files '*go.mod' | xargs -n1 dirname); do
  xargs -r git -C "$module" diff --relative "$(git hash-object -t tree /dev/null)" -- < <(sed 's|^|:/|' "$work/new") >"$work/patch"
  [ -s "$work/patch" ] || continue
  echo "== $module"
  (cd "$module" && "$lint" run --config "$config" --new-from-patch "$work/patch" --whole-files ./...) || status=1
done
exit $status
