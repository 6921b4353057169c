package runner

import (
	"bytes"
	"context"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// tailRecords is how many records of a partition a history.Tail reads.
const tailRecords = 10_000

// readTail is a history.Tail. It must not be called while the writer runs.
func (w *writer) readTail(ctx context.Context, see func(connect.Position, []record.Header)) error {
	topics, own := map[string]bool{}, []byte(w.name+":")
	for _, name := range w.Plugin.Writes(w.Task.Config) {
		topics[name] = true
	}
	for key := range w.outputs {
		topics[key.topic] = true
	}
	for name := range topics {
		t, exists := w.ownTopic(name)
		if !exists {
			continue
		}
		if err := (topicReader{w.taskEnv}).visitLast(ctx, t, tailRecords, func(f *fetched) {
			for _, h := range f.Headers {
				if h.Key == origin.Header && bytes.HasPrefix(h.Value, own) {
					p, _ := origin.Parse(h.Value)
					see(p, f.Headers)
				}
			}
		}); err != nil {
			return err
		}
	}
	return nil
}
