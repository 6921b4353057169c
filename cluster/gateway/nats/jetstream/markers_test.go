//go:build node || integration

package jetstream_test

import (
	"testing"
	"time"

	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: a key that ages out is purged for the watchers of its bucket, and a null value for the readers of its topic. Method: a
// key whose record is too old when another listener writes it.
func TestMarkerInABucket(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	kv, err := m.js.CreateKeyValue(m.ctx, js.KeyValueConfig{Bucket: "B", TTL: time.Hour, LimitMarkerTTL: time.Hour})
	succeed(t, err)
	watcher, err := kv.WatchAll(m.ctx, js.UpdatesOnly())
	succeed(t, err)
	old := client.Record{Topic: "KV_B", Key: []byte("k"), Value: []byte("v"), TimestampMs: time.Now().Add(-2 * time.Hour).UnixMilli()}
	_, err = m.local.Produce(m.ctx, old)
	succeed(t, err)
	for e := range watcher.Updates() {
		if e.Key() == "k" && e.Operation() == js.KeyValuePurge {
			break
		}
	}
	succeed(t, watcher.Stop())
	k := m.local.Consumer()
	defer k.Close()
	succeed(t, k.Assign(m.ctx, "KV_B", client.FromOffset(1)))
	if read, err := k.Poll(m.ctx); err != nil || len(read) != 1 || string(read[0].Key) != "k" || read[0].Value != nil {
		t.Errorf("the log ends with %+v: %v", read, err)
	}
}

// Goal: markers bring the settings that they need, and can be turned off. Method: make a stream that asks for nothing else.
func TestMarkerSettings(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	asked := js.StreamConfig{Name: "S", SubjectDeleteMarkerTTL: time.Minute, DenyPurge: true}
	m.create(asked)
	c := m.create(asked).CachedInfo().Config
	if c.SubjectDeleteMarkerTTL != time.Minute || !c.AllowMsgTTL || !c.AllowRollup || c.DenyPurge {
		t.Errorf("made: %+v", c)
	}
	for _, c.SubjectDeleteMarkerTTL = range []time.Duration{0, time.Second} {
		c.Sealed = c.SubjectDeleteMarkerTTL > 0
		s, err := m.js.UpdateStream(m.ctx, c)
		succeed(t, err)
		if got := s.CachedInfo().Config; got.SubjectDeleteMarkerTTL != c.SubjectDeleteMarkerTTL || got.AllowRollup == c.Sealed {
			t.Errorf("updated: %+v", got)
		}
	}
}
