//go:build integration

package connect

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// Goal: a file of Confluent's S3 sink runs as it is, and one that would give other objects is refused with what to write instead.
// Method: the real binary and a store; three records, which flush.size ends.
func TestConfluentFile(t *testing.T) {
	w, store := newWorld(t), s3mem.New()
	succeed(t, store.CreateBucket("bucket"))
	server := httptest.NewServer(gofakes3.New(store).Server())
	defer server.Close()
	send, flush := w.feed(t, "orders")
	for range 3 {
		send([]byte("k"), []byte(`{"total": 1}`))
	}
	flush()
	file := settings{
		"name": "archive", "connector.class": "io.confluent.connect.s3.S3SinkConnector", "topics": "orders", "flush.size": "3",
		"store.url": server.URL, "s3.bucket.name": "bucket", "aws.access.key.id": "id", "aws.secret.access.key": "change-me",
		"storage.class": "io.confluent.connect.s3.storage.S3Storage", "format.class": "io.confluent.connect.s3.format.json.JsonFormat",
		"s3.part.size": "5242880", "schema.compatibility": "NONE", "value.converter.schemas.enable": "false",
		"value.converter":   "org.apache.kafka.connect.json.JsonConverter",
		"partitioner.class": "io.confluent.connect.storage.partitioner.DailyPartitioner",
	}
	status, answer := w.call("POST", "/connectors", map[string]any{"name": "archive", "config": file})
	if status != http.StatusBadRequest || !strings.Contains(string(answer), "TimestampRouter") {
		t.Fatalf("%d %s", status, answer)
	}
	file["partitioner.class"] = "io.confluent.connect.storage.partitioner.DefaultPartitioner"
	w.create(t, file)
	await(t, func() bool {
		list, err := store.ListBucket("bucket", nil, gofakes3.ListBucketPage{})
		return err == nil && len(list.Contents) == 1 && strings.HasSuffix(list.Contents[0].Key, "+0000000000.json") &&
			list.Contents[0].Size == int64(3*len(`{"total":1}`+"\n"))
	}, "the object")
	var state report.Status
	_, answer = w.call("GET", "/connectors/archive/status", nil)
	if err := json.Unmarshal(answer, &state); err != nil || len(state.Warnings) > 0 {
		t.Errorf("%s: %v", answer, err)
	}
}
