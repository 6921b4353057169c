package standalone

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"
)

// ErrMissing means that a server is not installed.
var ErrMissing = errors.New("a program is missing")

// TB implements the part of testing.TB that package servers needs to start PostgreSQL outside a test.
type TB struct {
	testing.TB

	err      error
	cleanups []func()
}

// Run runs a function in a goroutine that Fatal and Skipf may end.
func Run(run func(*TB) error) error {
	t := &TB{}
	var running sync.WaitGroup
	running.Go(func() { t.err = run(t) })
	running.Wait()
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
	return t.err
}

// Helper does nothing.
func (t *TB) Helper() {}

// Cleanup registers f to run after the function.
func (t *TB) Cleanup(f func()) { t.cleanups = append(t.cleanups, f) }

// TempDir returns a new directory, which is removed after the function.
func (t *TB) TempDir() string {
	dir, err := os.MkdirTemp("", "millstream-benchmark-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Fatal ends the function.
func (t *TB) Fatal(args ...any) { t.Fatalf("%s", fmt.Sprint(args...)) }

// Fatalf ends the function.
func (t *TB) Fatalf(format string, args ...any) {
	t.err = fmt.Errorf(format, args...)
	runtime.Goexit()
}

// Skip is called by package servers where the build tag is missing.
func (t *TB) Skip(...any) {
	t.Fatal("it starts PostgreSQL as the suites do: use go run -tags integration")
}

// Skipf ends the function with ErrMissing.
func (t *TB) Skipf(format string, args ...any) {
	t.err = fmt.Errorf("%w: %s", ErrMissing, fmt.Sprintf(format, args...))
	runtime.Goexit()
}
