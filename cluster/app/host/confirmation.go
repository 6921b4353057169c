package host

import "context"

// Confirm reports whether an application may still write. It does not block. After a retryable error, it is called again.
type Confirm func(done func(error))

type confirmKey struct{}

// WithConfirm returns a context for Run, with which each task attempt calls confirm between getting its producer epoch and using it.
// So the application can be fenced for good: make confirm fail, and then bump the epochs of its transactional ids.
func WithConfirm(ctx context.Context, confirm Confirm) context.Context {
	return context.WithValue(ctx, confirmKey{}, confirm)
}

func confirmOf(ctx context.Context) Confirm {
	if confirm, ok := ctx.Value(confirmKey{}).(Confirm); ok {
		return confirm
	}
	return func(done func(error)) { done(nil) }
}
