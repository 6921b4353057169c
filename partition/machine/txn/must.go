package txn

import "fmt"

func must(cond bool, format string, args ...any) {
	if !cond {
		panic("transactions: " + fmt.Sprintf(format, args...))
	}
}
