#!/usr/bin/env bash
# Writes the source of a released commit to a new directory, and prints the GOEXPERIMENT to build it with.
# A release for Go 1.26 keeps that version's encoding/json. Otherwise both sides of a test would have the new one.
#
#   compat/checkout.sh COMMIT DIRECTORY
set -euo pipefail
go=${GO:-go}
mkdir -p "$2"
git -C "$(dirname "$0")/.." archive "$1" | tar -x -C "$2"
cd "$2"
grep -q '^go 1\.26' go.mod || exit 0

# This library has two files for Go 1.27 that need the new JSON, whatever the experiment. Go 1.26 left them out too.
library=github.com/prometheus/common
"$go" mod download $library
cp -R "$("$go" list -m -f '{{.Dir}}' $library)" .common
chmod -R u+w .common
rm .common/model/value_{float,histogram}127.go
"$go" mod edit -replace $library=./.common
echo nojsonv2
