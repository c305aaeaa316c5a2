#!/bin/sh
# The package never starts or restarts the broker. A first start bootstraps a cluster, and an unattended upgrade
# could restart a majority of the brokers at once.
set -e
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
fi
