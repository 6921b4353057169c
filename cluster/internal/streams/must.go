package streams

import "fmt"

// must panics if an invariant of this package is broken: continuing would make it worse.
func must(ok bool, format string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(format, args...))
	}
}
