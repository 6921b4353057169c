package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
)

// The exit codes. The comments are the meanings in docs/reference/commands.md.
const (
	exitOK          = 0   // success
	exitFailure     = 1   // failure
	exitUsage       = 2   // usage error
	exitNotFound    = 3   // not found
	exitConflict    = 4   // already exists, or conflict
	exitDenied      = 5   // TLS, authentication or authorization failed
	exitUnreachable = 6   // unreachable, or timed out
	exitPartial     = 7   // partial success
	exitInterrupted = 130 // interrupted
)

// failure is what a person is told: what did not work, why, and what to try. Each is one line.
type failure struct {
	code int
	what string // empty: nothing is printed
	why  string
	try  string
}

// Error returns all of it in one line.
func (f *failure) Error() string {
	parts := []string{f.what}
	if f.why != "" {
		parts = append(parts, f.why)
	}
	if f.try != "" {
		parts = append(parts, f.try)
	}
	return strings.Join(parts, "; ")
}

func fail(code int, what string) *failure { return &failure{code: code, what: what} }

func usage(format string, args ...any) *failure { return fail(exitUsage, fmt.Sprintf(format, args...)) }

func (f *failure) because(format string, args ...any) *failure {
	f.why = oneLine(fmt.Sprintf(format, args...))
	return f
}

func (f *failure) hint(format string, args ...any) *failure {
	f.try = oneLine(fmt.Sprintf(format, args...))
	return f
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// report prints an error as what, why and what to try, and returns the exit code.
func (s *shell) report(ctx context.Context, err error) int {
	if err == nil {
		return exitOK
	}
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		return exitInterrupted
	}
	var f *failure
	if !errors.As(err, &f) {
		f = fail(exitFailure, oneLine(err.Error()))
	}
	if f.what == "" { // all has been said
		return f.code
	}
	s.sayf("error: %s", printable(f.what))
	if f.why != "" {
		s.sayf("  why: %s", printable(f.why))
	}
	if f.try != "" {
		s.sayf("  try: %s", printable(f.try))
	}
	return f.code
}

// refused turns a refusal of a member into a failure: what was asked for, why it was refused, what to try, and an exit
// code that fits.
func refused(what string, err error) *failure {
	f := fail(exitOf(err), what)
	var refusal *fault.Error
	if errors.Is(err, context.DeadlineExceeded) || fault.CodeOf(err) == fault.RequestTimedOut {
		f.code = exitUnreachable
		if refusal = behindTimeout(err); refusal == nil {
			return f.because("no answer within the time limit").hint("a longer --timeout, or look at the node's log")
		}
	} else if !errors.As(err, &refusal) {
		return f.because("%s", err.Error())
	}
	f.because("%s", refusal.Message)
	if refusal.Code == fault.UnknownApp {
		return f.hint("`millstream app ls`")
	}
	return f.hint("%s", refusal.Hint)
}

// behindTimeout is the last refusal that a client heard while it tried again until time was over; nil for none.
func behindTimeout(err error) *fault.Error {
	for {
		var f *fault.Error
		if !errors.As(err, &f) {
			return nil
		}
		if f.Code != fault.RequestTimedOut {
			return f
		}
		err = f.Unwrap()
	}
}

// exitOf is the exit code for a refusal.
func exitOf(err error) int {
	switch code := fault.CodeOf(err); code {
	case fault.UnknownTopicOrPartition, fault.UnknownTopicID, fault.InconsistentTopicID, fault.GroupIDNotFound,
		fault.UnknownApp, fault.UnknownStore, fault.TransactionalIDNotFound, fault.UnknownQueue, fault.ResourceNotFound,
		fault.UnknownActorType:
		return exitNotFound
	case fault.TopicAlreadyExists, fault.NonEmptyGroup, fault.GroupSubscribedToTopic, fault.UnknownMember,
		fault.RebalanceInProgress, fault.IllegalGeneration, fault.InconsistentGroupProtocol, fault.InvalidTransactionState,
		fault.QueueAlreadyExists, fault.RequestIDReused:
		return exitConflict
	case fault.AuthenticationFailed:
		return exitDenied
	default:
		if code.Denied() {
			return exitDenied
		}
		if f := code.Family(); code.Retryable() && (f == fault.FamilyPlace || f == fault.FamilyWait) {
			return exitUnreachable
		}
	}
	return exitFailure
}
