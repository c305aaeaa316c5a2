#!/usr/bin/env bash
# Runs golangci-lint on the Go files, tests included, that were added since a commit.
#
#   compat/lint.sh GOLANGCI_LINT COMMIT
set -euo pipefail
cd "$(dirname "$0")/.."
lint=$1 base=$2 config=$PWD/.golangci.yml patch=$(mktemp) status=0
trap 'rm -f "$patch"' EXIT
for module in $(git ls-files '*go.mod' | xargs -n1 dirname); do
  git -C "$module" diff --relative --no-renames --diff-filter=A "$base" -- '*.go' >"$patch"
  [ -s "$patch" ] || continue
  echo "== $module"
  (cd "$module" && "$lint" run --config "$config" --new-from-patch "$patch" --whole-files ./...) || status=1
done
exit $status
