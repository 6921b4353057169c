package exec

import "syscall"

func endWithNode(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGKILL }
