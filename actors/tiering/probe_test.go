package tiering

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

// Goal: the copy of a running node stops using the store before any deletion is due; the original and a restarted node go on.
// Method: services with the same ids on one store, in fake time, started at several points of the original's cycle.
func TestCopyOfRunningNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		topic := &placement.Topic{Config: config.Topic{Tiering: &config.Tiering{}}}
		table := &placement.Table{ClusterID: "c", Tiered: true, ByID: map[record.TopicID]*placement.Topic{{1}: topic}}
		store := &objectstoretest.Memory{}
		start := func() (s *Service, stop func()) {
			s, system := &Service{}, actors.New(actors.Options{})
			if err := s.Start(system, Ports{
				Self: 1, Objects: store, Logger: slog.New(slog.DiscardHandler), Now: time.Now, Replicas: func(func(Replica) bool) {},
				Table: func() *placement.Table { return table }, Nodes: func() placement.Nodes { return nil },
			}); err != nil {
				t.Fatal(err)
			}
			return s, func() { s.Close(); system.Close() }
		}
		for phase := 300 * time.Millisecond; phase < glanceEvery; phase += 3 * time.Second {
			original, stopOriginal := start()
			<-time.After(3*time.Minute + phase)
			copied, stopCopy := start()
			<-time.After(foundDelay - time.Second)
			for range 30 {
				if !strings.Contains(copied.Report().Problem, "is a copy") || original.Report().Problem != "" {
					t.Errorf("phase %s: the copy reports %+v, the original %+v", phase, copied.Report(), original.Report())
					break
				}
				<-time.After(10 * time.Second)
			}
			stopOriginal()
			if <-time.After(2 * twinWatch); copied.Report().Problem != "" {
				t.Errorf("without the original: %+v", copied.Report())
			}
			stopCopy()
		}
	})
}
