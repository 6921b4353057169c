//go:build unix && !linux

package exec

import "syscall"

// endWithMember does nothing on this platform. The program sees the end of its input.
func endWithMember(*syscall.SysProcAttr) {}
