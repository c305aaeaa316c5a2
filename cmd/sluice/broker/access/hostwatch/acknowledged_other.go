//go:build !linux

package hostwatch

import (
	"net"
	"time"
)

// acknowledged leaves the decision to the probe, because only Linux reports the time of the last acknowledgement.
func acknowledged(net.Conn, time.Duration) bool { return false }
