//go:build !linux

package server

import "net"

// newTunedSocket returns nil, because other systems cannot limit a buffer without permanently ending its tuning.
func newTunedSocket(*net.TCPConn) tunedSocket { return nil }

func largestReceiveBuffer() int64 { return 0 }
