package jetstream

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// captureWorld has the streams "up" and "down", which capture the advisories about streams of those names.
type captureWorld struct {
	pumpWorld
	stored atomic.Int64
	back   atomic.Bool // "down" is available again
}

func (*captureWorld) Listening(string) (anywhere, here bool) { return false, false }

func (*captureWorld) Topics(caller.Who) (all []broker.Topic) {
	for i, name := range []string{"up", "down"} {
		t := ordersTopic()
		t.Name, t.ID = name, record.TopicID{byte(i + 1)}
		t.Config.Stream = &config.Stream{Subjects: []string{nats.AdvisoryPrefix + "STREAM.CREATED." + name}}
		all = append(all, t)
	}
	return all
}

func (w *captureWorld) Publish(at broker.At, p stream.Publish, done func(stream.Published, error)) {
	if at.TopicID != (record.TopicID{1}) && !w.back.Load() {
		done(stream.Published{}, fault.LeaderNotAvailable)
		return
	}
	w.stored.Add(int64(len(p.Records)))
	done(stream.Published{Receipts: make([]stream.Receipt, len(p.Records))}, nil)
}

// Goal: an unavailable stream neither delays nor displaces the advisories of another, and its losses are counted and logged by its name.
// Method: more advisories for it than a node keeps, and then some for the other, while no time passes.
func TestCapturesAreIndependent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const flood = maxWaitingCaptures + 2*capturesAtOnce
		var log bytes.Buffer
		var lost atomic.Int64
		w := &captureWorld{}
		s := New(w, w, Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), Unstored: func(Loss) { lost.Add(1) }})
		advise := func(name string, n int) {
			for range n {
				s.advise(advisory{event: "STREAM.CREATED", Stream: name})
			}
			synctest.Wait()
		}
		advise("down", flood/2)
		advise("down", flood/2)
		if advise("up", 3); w.stored.Load() != 3 {
			t.Errorf("%d advisories are stored", w.stored.Load())
		}
		s.Close()
		if text := log.String(); lost.Load() != flood || !strings.Contains(text, "stream=down") || strings.Contains(text, "stream=up") {
			t.Errorf("%d are lost, and the log says:\n%s", lost.Load(), text)
		}
	})
}

// Goal: each advisory waits for its own time, whatever shares its batch. Method: one a second during an outage of twice that time.
func TestCapturesExpireOneByOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const kept = int64(captureTimeout / time.Second)
		var lost atomic.Int64
		w := &captureWorld{}
		s := New(w, w, Options{Logger: slog.New(slog.DiscardHandler), Unstored: func(Loss) { lost.Add(1) }})
		defer s.Close()
		for range 2 * kept {
			s.advise(advisory{event: "STREAM.CREATED", Stream: "down"})
			<-time.After(time.Second)
		}
		w.back.Store(true)
		<-time.After(captureTimeout)
		if stored := w.stored.Load(); stored < kept-1 || lost.Load() == 0 || stored+lost.Load() != 2*kept {
			t.Errorf("%d are stored, and %d are lost", stored, lost.Load())
		}
	})
}
