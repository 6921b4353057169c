//go:build unix && !linux

package exec

import "syscall"

// endWithNode does nothing on this platform. The program sees the end of its input.
func endWithNode(*syscall.SysProcAttr) {}
