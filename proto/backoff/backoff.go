package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Policy is a delay that starts at Min and doubles with each attempt, up to Max.
type Policy struct {
	Min, Max time.Duration

	// Jitter, from 0 to 1, is the largest fraction by which Delay shortens a delay at random. It keeps clients that failed
	// together from retrying together.
	Jitter float64
}

// Next returns the delay that follows previous, without jitter. The delay after zero is Min.
func (p Policy) Next(previous time.Duration) time.Duration {
	if previous > p.Max/2 {
		return p.Max
	}
	return min(max(2*previous, p.Min), p.Max)
}

// Delay returns the delay after a failed attempt. The first attempt is 0.
func (p Policy) Delay(attempt int) time.Duration {
	d := p.Next(0)
	for ; attempt > 0 && 0 < d && d < p.Max; attempt-- {
		d = p.Next(d)
	}
	if p.Jitter > 0 {
		d -= time.Duration(rand.Float64() * p.Jitter * float64(d))
	}
	return d
}

// Wait blocks for Delay(attempt). It returns ctx.Err() if ctx ends first.
func (p Policy) Wait(ctx context.Context, attempt int) error { return Sleep(ctx, p.Delay(attempt)) }

// Sleep blocks for d. It returns ctx.Err() if ctx ends first, or has ended already.
func Sleep(ctx context.Context, d time.Duration) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Retry calls try, at least once, until try asks for no retry, and returns the error of that call. If ctx ends during a delay,
// Retry returns the last error of try, which says more than the context's; ctx.Err() only if that was nil.
func Retry(ctx context.Context, p Policy, try func() (retry bool, err error)) error {
	for attempt := 0; ; attempt++ {
		retry, err := try()
		if !retry {
			return err
		}
		if ended := p.Wait(ctx, attempt); ended != nil {
			if err == nil {
				return ended
			}
			return err
		}
	}
}
