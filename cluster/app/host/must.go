package host

import "fmt"

// must panics if an invariant of this package is broken.
func must(ok bool, format string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(format, args...))
	}
}
