package call

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/proto/fault"
)

// script returns its errors one by one, and repeats the last.
type script struct {
	Caller
	errs []error
	ids  []string
}

func (s *script) SendToActor(_ context.Context, r Request) error {
	s.ids = append(s.ids, r.RequestID)
	return s.errs[min(len(s.ids), len(s.errs))-1]
}

// Goal: all attempts share one request id, and no later error hides that an earlier attempt may have been delivered. Method:
// sequences of errors, in fake time.
func TestRetries(t *testing.T) {
	fromNode := (&UnknownOutcomeError{RequestID: "r", Cause: errors.New("the handler is slow")}).Unwrap()
	for name, c := range map[string]struct {
		errs     []error
		attempts int // 0: until the time-out
		want     fault.Code
	}{
		"failover":           {[]error{fault.Unreachable, fault.AppNotRunning, fault.TooManyCalls, nil}, 4, fault.None},
		"stopped":            {[]error{fault.AppNotRunning}, 1, fault.AppNotRunning},
		"overloaded":         {[]error{fault.TooManyCalls}, 0, fault.TooManyCalls},
		"unreachable":        {[]error{fault.Unreachable}, 0, fault.RequestTimedOut},
		"cancelled":          {[]error{context.Canceled}, 1, fault.RequestTimedOut},
		"lost, then refused": {[]error{fault.Unreachable, fault.ActorFailed}, 2, fault.ActorFailed},
		"lost, then denied":  {[]error{fault.Unreachable, fault.TopicDenied}, 2, fault.RequestTimedOut},
		"slow, then stopped": {[]error{fromNode, fault.AppNotRunning}, 1 + stoppedAttempts, fault.RequestTimedOut},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &script{errs: c.errs}
			err := WithRetries(t.Context(), s).SendToActor(t.Context(), Request{To: Address{"app", "type", "id"}})
			if fault.CodeOf(err) != c.want || c.attempts > 0 && len(s.ids) != c.attempts || len(slices.Compact(s.ids)) != 1 || s.ids[0] == "" {
				t.Errorf("%s: %v, after attempts with the ids %q", name, err, s.ids)
			}
			unknown, ok := errors.AsType[*UnknownOutcomeError](err)
			if ok != (c.want == fault.RequestTimedOut) || ok && (unknown.RequestID != s.ids[0] || strings.Count(err.Error(), unknownPrefix) != 1) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
