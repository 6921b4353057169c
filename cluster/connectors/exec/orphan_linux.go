package exec

import "syscall"

func endWithMember(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGKILL }
