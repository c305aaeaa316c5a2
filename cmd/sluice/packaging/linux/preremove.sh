#!/bin/sh
# On removal, dpkg passes "remove" and rpm passes 0. An upgrade leaves the broker running.
set -e
case "$1" in
remove | 0)
  if [ -d /run/systemd/system ]; then systemctl stop sluice.service; fi
  if command -v systemctl >/dev/null; then systemctl --no-reload disable sluice.service || true; fi
  ;;
esac
