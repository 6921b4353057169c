//go:build !linux

package link

import (
	"net"
	"time"
)

// limitUnacknowledged does nothing here, as in gRPC: the silence of the other side ends the connection.
func limitUnacknowledged(net.Conn, time.Duration) error { return nil }
