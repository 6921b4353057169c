//go:build unix

package exec

import (
	"os/exec"
	"syscall"
)

// ownGroup shields the program from a terminal's interrupt, so that the node can stop it gracefully.
func ownGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	endWithNode(cmd.SysProcAttr)
}

func killGroup(cmd *exec.Cmd) { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // the group may be empty
