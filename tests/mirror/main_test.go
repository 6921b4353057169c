//go:build integration && linux

package mirror

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/harness"
)

// limit is how long a fact may take; generous, because the machine may be busy.
const limit = 90 * time.Second

func TestMain(m *testing.M) {
	code := m.Run()
	stopSharedKafka()
	harness.Remove()
	os.Exit(code)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually ends the test with the last error, unless an attempt succeeds in time. Attempts may start processes, so it polls slowly.
func eventually(t *testing.T, attempt func() error) {
	t.Helper()
	policy, deadline := backoff.Policy{Min: 50 * time.Millisecond, Max: time.Second}, time.Now().Add(limit)
	for n := 0; ; n++ {
		err := attempt()
		if err == nil {
			return
		}
		if time.Now().After(deadline) || policy.Wait(t.Context(), n) != nil {
			t.Fatalf("after %s: %v", limit, err)
		}
	}
}

func inTime(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

// lacks returns an error for the first pattern that a text does not match.
func lacks(text string, patterns ...string) error {
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(text) {
			return fmt.Errorf("%q is missing in:\n%s", pattern, text)
		}
	}
	return nil
}

func differ[T any](what string, got, want T) error {
	if got, want := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); got != want {
		return fmt.Errorf("%s: got %.2000s, want %.2000s", what, got, want)
	}
	return nil
}
