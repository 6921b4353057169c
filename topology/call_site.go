package topology

import (
	"fmt"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
)

// callSite is the line of user code that called into this package.
type callSite struct {
	file string
	line int
}

// inside reports whether a function belongs to this package, or to those that add actors to it.
func inside(function string) bool {
	rest, ok := strings.CutPrefix(function, reflect.TypeFor[Builder]().PkgPath())
	below, _, _ := strings.Cut(rest, ".")
	return ok && (below == "" || below == "/actor" || below == "/actor/batch")
}

// maxCallDepth bounds how many frames of this package may stand between the user's call and caller.
const maxCallDepth = 16

// caller finds the nearest frame outside this package. Searching instead of counting frames keeps it right
// when one operator is written with another.
func caller() callSite {
	var pcs [maxCallDepth]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for {
		f, more := frames.Next()
		if !inside(f.Function) {
			return callSite{f.File, f.Line}
		}
		if !more {
			return callSite{}
		}
	}
}

// String returns "file.go:line".
func (c callSite) String() string { return fmt.Sprintf("%s:%d", filepath.Base(c.file), c.line) }
