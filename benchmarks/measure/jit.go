package measure

import (
	"fmt"
	"path/filepath"
	"time"
)

// CompilersCPU is the CPU time of the compiler threads that a JVM has now.
func CompilersCPU(pid int) (time.Duration, error) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	var all time.Duration
	for _, path := range threads {
		name, used, gone := ThreadCPU(path)
		if gone == nil && (name == "C1 CompilerThre" || name == "C2 CompilerThre") { // Linux keeps 15 bytes of a name
			all += used
		}
	}
	return all, err
}
