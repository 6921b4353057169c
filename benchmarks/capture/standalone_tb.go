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

// standaloneTB implements the part of testing.TB that package servers needs to start PostgreSQL outside a test.
type standaloneTB struct {
	testing.TB

	err      error
	cleanups []func()
}

// withStandaloneTB runs a function in a goroutine that Fatal and Skipf may end.
func withStandaloneTB(run func(*standaloneTB) error) error {
	t := &standaloneTB{}
	var running sync.WaitGroup
	running.Go(func() { t.err = run(t) })
	running.Wait()
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
	return t.err
}

// Helper does nothing.
func (t *standaloneTB) Helper() {}

// Cleanup registers f to run after the function.
func (t *standaloneTB) Cleanup(f func()) { t.cleanups = append(t.cleanups, f) }

// Fatal ends the function.
func (t *standaloneTB) Fatal(args ...any) { t.Fatalf("%s", fmt.Sprint(args...)) }

// Fatalf ends the function.
func (t *standaloneTB) Fatalf(format string, args ...any) {
	t.err = fmt.Errorf(format, args...)
	runtime.Goexit()
}

// Skip is called by package servers where the build tag is missing.
func (t *standaloneTB) Skip(...any) {
	t.Fatal("it starts PostgreSQL as the suites do: go run -tags integration ./benchmarks/capture")
}

// Skipf ends the function with errMissing.
func (t *standaloneTB) Skipf(format string, args ...any) {
	t.err = fmt.Errorf("%w: %s", errMissing, fmt.Sprintf(format, args...))
	runtime.Goexit()
}
