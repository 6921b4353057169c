package security

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/access"
)

// redactFailures returns w, which may be nil, without the contents of records that the caller may not read: in the mailbox, and in the
// input topic that they come from.
func (a authorization) redactFailures(w *app.Workers) *app.Workers {
	if w == nil {
		return nil
	}
	shown := *w
	shown.Failures = slices.Clone(w.Failures)
	for i, f := range shown.Failures {
		input, _, fromInput := strings.Cut(f.Source, "/")
		if !a.may(access.Read, topicNamed(f.Topic)) || fromInput && !a.may(access.Read, topicNamed(input)) {
			shown.Failures[i] = f.Public()
		}
	}
	return &shown
}
