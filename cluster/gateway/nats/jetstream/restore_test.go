//go:build node || integration

package jetstream_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/streamarchive"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a small archive cannot give a stream an index of any size. Method: a node with little memory, and 50,000 messages that lie far
// apart. As many without gaps are the control.
func TestRestoreOfScatteredMessages(t *testing.T) {
	node := clustertest.Start(t, cluster.Config{NATS: "127.0.0.1:0", RequestBytes: memory.MinRequestBytes})
	nc, err := nats.Connect(node.NATSAddr())
	succeed(t, err)
	defer nc.Close()
	m := &member{t: t, nc: nc}
	restore := func(step record.Offset) string {
		var archive bytes.Buffer
		w, records := streamarchive.NewWriter(&archive, streamarchive.Header{Name: "s", OwnTopic: true}), make([]record.Record, 50_000)
		for i := range records {
			records[i] = record.Record{Offset: record.Offset(i) * step, Key: []byte("s")}
		}
		succeed(t, w.Records(records, records[len(records)-1].Offset+1))
		succeed(t, w.Close())
		var begun struct {
			Subject string `json:"deliver_subject"`
		}
		succeed(t, json.Unmarshal(m.ask("$JS.API.STREAM.RESTORE.s", `{"config":{"name":"s"}}`).Data, &begun))
		for chunk := range slices.Chunk(archive.Bytes(), 64<<10) {
			if response := m.ask(begun.Subject, string(chunk)).Data; len(response) > 0 {
				return string(response)
			}
		}
		return string(m.ask(begun.Subject, "").Data)
	}
	if response := restore(1 << 40); !strings.Contains(response, "so far apart") {
		t.Errorf("with gaps: %s", response)
	}
	if response := restore(1); !strings.Contains(response, `"messages":50000`) {
		t.Errorf("without gaps: %s", response)
	}
}
