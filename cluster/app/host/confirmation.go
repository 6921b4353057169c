package host

import (
	"context"

	"github.com/millstream-io/millstream/proto/record"
)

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

// TopicIDs returns the id that a topic must have for a write outside a transaction, or zero for any. It does not block.
type TopicIDs func(topic string) record.TopicID

type topicIDsKey struct{}

// WithTopicIDs returns a context for Run, with which a late write cannot reach a new topic of the same name (KIP-516).
func WithTopicIDs(ctx context.Context, ids TopicIDs) context.Context {
	return context.WithValue(ctx, topicIDsKey{}, ids)
}

// topicIDsOf may return nil.
func topicIDsOf(ctx context.Context) TopicIDs {
	ids, _ := ctx.Value(topicIDsKey{}).(TopicIDs)
	return ids
}
