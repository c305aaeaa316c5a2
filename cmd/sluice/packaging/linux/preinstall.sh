#!/bin/sh
# The group must exist before the files are unpacked, because it owns /etc/sluice.
set -e
getent group sluice >/dev/null || groupadd --system sluice
getent passwd sluice >/dev/null ||
  useradd --system --gid sluice --home-dir /var/lib/sluice --no-create-home --shell /usr/sbin/nologin sluice
