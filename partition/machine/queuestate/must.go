package queuestate

import "fmt"

func must(cond bool, format string, args ...any) {
	if !cond {
		panic("state of queues: " + fmt.Sprintf(format, args...))
	}
}
