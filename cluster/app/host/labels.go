package host

// A label says which program has committed an offset. It is a field of the commit metadata, just before the id of the topic:
//
//	stream-time=1700000000000@ label=5d41402abc4b2a76 topic=5d41402a/00112233445566778899aabbccddeeff
//
// So it is copied with the offset, and earlier builds ignore and drop it as they do that id.

import (
	"context"
	"strings"
)

const (
	labelField = " label="
	topicField = " topic=" // of package task
)

type labelKey struct{}

// WithLabel returns a context for Run, with which tasks add a label to the offsets that they commit. It must be short, and have no space.
func WithLabel(ctx context.Context, label string) context.Context {
	return context.WithValue(ctx, labelKey{}, label)
}

func labelOf(ctx context.Context) string {
	label, _ := ctx.Value(labelKey{}).(string)
	return label
}

// ReadLabel returns the label in commit metadata, or "".
func ReadLabel(note string) string {
	_, rest, _ := strings.Cut(note, labelField)
	label, _, _ := strings.Cut(rest, " ")
	return label
}

func labeled(note, label string) string {
	if label == "" {
		return note
	}
	return strings.Replace(note, topicField, labelField+label+topicField, 1)
}

// dueForLabel returns commit metadata without the id of its topic if it has another label. A task then commits even an idle input.
func dueForLabel(note, label string) string {
	before, rest, found := strings.Cut(note, topicField)
	if !found || label == "" || ReadLabel(note) == label {
		return note
	}
	if _, after, more := strings.Cut(rest, " "); more {
		return before + " " + after
	}
	return before
}
