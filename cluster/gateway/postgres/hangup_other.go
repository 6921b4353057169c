//go:build !linux

package postgres

import "net"

// awaitHangUp cannot see past unread input here. The next write notices the disconnect.
func awaitHangUp(net.Conn) bool { return false }
