package main

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
)

var errMissing = errors.New("a program is missing")

// outside is as much of a test as package servers needs, so that it starts PostgreSQL here as it does for tests.
type outside struct {
	testing.TB

	err      error
	cleanups []func()
}

// outsideTests runs a function in a goroutine that Fatal and Skipf may end.
func outsideTests(run func(*outside) error) error {
	t := &outside{}
	var running sync.WaitGroup
	running.Go(func() { t.err = run(t) })
	running.Wait()
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
	return t.err
}

// Helper has no lines to count.
func (t *outside) Helper() {}

// Cleanup runs behind the function.
func (t *outside) Cleanup(f func()) { t.cleanups = append(t.cleanups, f) }

// Fatal ends the function.
func (t *outside) Fatal(args ...any) { t.Fatalf("%s", fmt.Sprint(args...)) }

// Fatalf ends the function.
func (t *outside) Fatalf(format string, args ...any) {
	t.err = fmt.Errorf(format, args...)
	runtime.Goexit()
}

// Skip is called by package servers where the build tag is missing.
func (t *outside) Skip(...any) {
	t.Fatal("it starts PostgreSQL as the suites do: go run -tags integration ./benchmarks/capture")
}

// Skipf ends the function with errMissing.
func (t *outside) Skipf(format string, args ...any) {
	t.err = fmt.Errorf("%w: %s", errMissing, fmt.Sprintf(format, args...))
	runtime.Goexit()
}
