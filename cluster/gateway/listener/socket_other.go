//go:build !linux

package listener

func limitUnsent(int) int64         { return 0 }
func bytesAcknowledged(int) int64   { return 0 }
func bytesReceived(int) int64       { return 0 }
func bytesUnacknowledged(int) int64 { return 0 }
