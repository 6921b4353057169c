package listener

import "golang.org/x/sys/unix"

// Errors are ignored here: without a count a gateway sees progress in larger steps, and without the limit the kernel buffers more.

func limitUnsent(fd int) int64 {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentBytes)
	return 0
}

func tcpInfo(fd int) *unix.TCPInfo {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return &unix.TCPInfo{}
	}
	return info
}

func bytesAcknowledged(fd int) int64 { return int64(tcpInfo(fd).Bytes_acked) }

func bytesReceived(fd int) int64 { return int64(tcpInfo(fd).Bytes_received) }

func bytesUnacknowledged(fd int) int64 {
	n, _ := unix.IoctlGetUint32(fd, unix.SIOCOUTQ)
	return int64(n)
}
