//go:build integration

package connect

import (
	"maps"
	"net/http/httptest"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// A topic goes into a bucket, in objects that end by count and by the clock, and into a topic again.
var _ = scenario("s3", func(t *testing.T, w *world) {
	store := s3mem.New()
	succeed(t, store.CreateBucket("bucket"))
	server := httptest.NewServer(gofakes3.New(store).Server())
	t.Cleanup(server.Close)
	out := settings{
		"name": "s3-sink", "connector.class": "s3-sink", "topics": "s3-in", "flush.size": "70", "rotate.schedule.interval.ms": "300",
		"s3.compression.type": "gzip",
	}
	in := settings{"name": "s3-source", "connector.class": "s3-source", "topic": "s3-out", "poll.interval.ms": "300"}
	for _, c := range []settings{out, in} {
		maps.Copy(c, settings{
			"store.url": server.URL, "s3.bucket.name": "bucket", "aws.access.key.id": "id", "aws.secret.access.key": "secret", "tasks.max": "2",
		})
	}
	w.topic(t, "s3-out")
	sent := w.numbersUnderKills(t, "s3-in", out, in)
	exactlyOnce(t, sent, func() []int { return w.numbers(t, "s3-out", sent) })
})
