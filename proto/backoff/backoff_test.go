package backoff

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Goal: delays double from Min to Max, and never overflow.
// Method: Delay and Next against a written list, and at the largest arguments.
func TestDelays(t *testing.T) {
	p := Policy{Min: 3, Max: 20}
	var previous time.Duration
	for attempt, want := range []time.Duration{3, 6, 12, 20, 20} {
		previous = p.Next(previous)
		if got := p.Delay(attempt); got != want || previous != want {
			t.Errorf("attempt %d: Delay is %d and Next %d, want %d", attempt, got, previous, want)
		}
	}
	if got := (Policy{Min: time.Second, Max: math.MaxInt64}).Delay(math.MaxInt); got != math.MaxInt64 {
		t.Errorf("the longest delay is %d", got)
	}
	if got := (Policy{Max: time.Second}).Delay(math.MaxInt); got != 0 {
		t.Errorf("without Min the delay is %d", got)
	}
}

// Goal: jitter spreads delays, and only shortens them.
// Method: 1,000 delays must lie in the range, and on both sides of its middle.
func TestJitter(t *testing.T) {
	var got []time.Duration
	for range 1000 {
		got = append(got, Policy{Min: 500, Max: 1000, Jitter: 0.2}.Delay(5))
	}
	if low, high := slices.Min(got), slices.Max(got); low < 800 || low >= 900 || high <= 900 || high > 1000 {
		t.Errorf("delays range from %d to %d, want about 800 to 1000", low, high)
	}
}

// Goal: Retry ends when it is told to or with its context, and returns the most useful error.
// Method: scripted attempts in fake time.
func TestRetry(t *testing.T) {
	failure := errors.New("no leader")
	for _, c := range []struct {
		name      string
		retries   int
		err, want error
		took      time.Duration
	}{
		{"success", 2, nil, nil, 3 * time.Second},
		{"permanent error", 0, failure, failure, 0},
		{"deadline after an error", 99, failure, failure, 10 * time.Second},
		{"deadline without an error", 99, nil, context.DeadlineExceeded, 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			start, calls := time.Now(), 0
			err := Retry(ctx, Policy{Min: time.Second, Max: 4 * time.Second}, func() (bool, error) {
				calls++
				return calls <= c.retries, c.err
			})
			if took := time.Since(start); !errors.Is(err, c.want) || took != c.took {
				t.Errorf("%s: %v after %v, want %v after %v", c.name, err, took, c.want, c.took)
			}
		})
	}
}
