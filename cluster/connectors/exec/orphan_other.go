//go:build unix && !linux

package exec

import "syscall"

// endWithMember can do nothing here: the program sees its input end.
func endWithMember(*syscall.SysProcAttr) {}
