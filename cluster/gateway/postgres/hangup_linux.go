package postgres

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// awaitHangUp reports whether the client closes its side before the read deadline. It reads nothing.
func awaitHangUp(c net.Conn) bool {
	if wrapper, ok := c.(interface{ NetConn() net.Conn }); ok {
		return awaitHangUp(wrapper.NetConn())
	}
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	return err == nil && raw.Read(hasHungUp) == nil // Read asks again whenever something arrives
}

func hasHungUp(fd uintptr) bool {
	for {
		if n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0); !errors.Is(err, unix.EINTR) {
			return n > 0
		}
	}
}
