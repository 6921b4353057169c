//go:build node || integration

package cluster

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/datadir"
)

// Goal: what a deleted topic took comes back soon, and also where the node is stopped before that. Method: a node on fake time;
// delete the only topic, and look at the files of the log after seconds, or after a restart and the time that a node then leaves
// to replicas that it does not know of.
func TestSpaceOfDeletedTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Config{DataDir: t.TempDir(), BucketBytes: minBucketBytes}
		start := func() *Member {
			m, err := Start(context.Background(), c)
			if err != nil {
				t.Fatal(err)
			}
			return m
		}
		shut := func(m *Member) {
			if err := m.Close(); err != nil {
				t.Error(err)
			}
		}
		m := start()
		fillAndDelete(t, m, "first")
		<-time.After(10 * time.Second)
		if n := framesIn(t, c.DataDir); n > 3<<20 {
			t.Errorf("%d bytes are there seconds after the topic was deleted", n)
		}
		fillAndDelete(t, m, "second")
		shut(m)
		m = start()
		<-time.After(11 * time.Minute)
		if n := framesIn(t, c.DataDir); n > 3<<20 {
			t.Errorf("%d bytes are there after a restart", n)
		}
		shut(m)
	})
}

// fillAndDelete makes a topic, writes 8 MB to it and deletes it.
func fillAndDelete(t *testing.T, m *Member, topic string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), groupLimit)
	defer cancel()
	if _, err := m.Client().CreateTopic(ctx, client.NewTopic{Name: topic}); err != nil {
		t.Fatal(err)
	}
	for range 16 {
		if _, err := m.Client().Produce(ctx, client.Record{Topic: topic, Value: make([]byte, 512<<10)}); err != nil {
			t.Fatal(err)
		}
	}
	if n := framesIn(t, m.dir); n < 8<<20 {
		t.Fatalf("8 MB became %d bytes", n)
	}
	if err := m.Client().DeleteTopic(ctx, topic); err != nil {
		t.Fatal(err)
	}
}

// framesIn is how many bytes the log has in its frame files.
func framesIn(t *testing.T, dir string) (bytes int64) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, datadir.LogFolder, "*", "*", "frames"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		if fi, err := os.Stat(name); err == nil { // it may go in this moment
			bytes += fi.Size()
		}
	}
	return bytes
}
