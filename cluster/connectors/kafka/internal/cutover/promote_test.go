package cutover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/reverse"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
)

var impatient = mirror.Promote{WaitMs: 1}

// Goal: a promotion takes along the last records, commits, topics and partitions, and can be repeated.
// Method: all of them appear while no task runs; only the copier runs during the promotion.
func TestPromote(t *testing.T) {
	w := newWorld(t)
	_, err := w.Admin.UpdatePartitions(t.Context(), 3, "t")
	sitetest.Must(t, errors.Join(err, w.Source.CreateTopic("new", 1, nil)))
	w.Client = w.NewClient()
	w.Produce("t", 0, "d")
	w.Produce("t", 2, "x")
	w.Produce("new", 0, "y z")
	w.commitThere("g", 4)
	w.startCopier()
	for _, already := range []bool{false, true} {
		want := fmt.Sprint([]mirror.PromotedTopic{
			{Name: "new", Cut: []int64{2}, Already: already}, {Name: "t", Cut: []int64{4, 0, 1}, Already: already},
		})
		if got := w.promote(mirror.Promote{}); fmt.Sprint(got.Topics) != want || len(got.Warnings) > 0 {
			t.Fatalf("got %+v, want %s", got, want)
		}
	}
	if g := w.groups.Describe(t.Context(), []string{"g"})[0]; len(g.Offsets) != 1 || g.Offsets[0].Offset != 4 {
		t.Errorf("the group is %+v", g)
	}
}

// Goal: whatever forbids a promotion is named with its remedy, and not even a healthy topic is promoted. Method: one cause each.
func TestRefusals(t *testing.T) {
	for text, cause := range map[string]func(*world){
		"copy of t lags and does not advance: if the mirror is paused": func(w *world) { w.Produce("t", 0, "d") },
		"a transaction is open in t":                                   func(w *world) { w.transaction("d") },
		"recreated": func(w *world) {
			sitetest.Must(w.t, errors.Join(w.Source.DeleteTopic("t"), w.Source.CreateTopic("t", 2, nil)))
		},
		"taken": func(w *world) {
			sitetest.Must(w.t, errors.Join(w.Source.CreateTopic("taken", 1, nil),
				w.Logs.Create(w.t.Context(), []mirror.NewTopic{{Name: "taken", Partitions: 1}})[0]))
		},
		"producers still write to t": func(w *world) {
			w.Logs.SetHook(func(_ context.Context, method string, p mirror.Partition) error {
				if method == "Ranges" && p.Topic == "t" && p.Number == 0 {
					w.Produce("t", 0, "more")
				}
				return nil
			})
		},
	} {
		t.Run(text, func(t *testing.T) {
			w := newWorld(t)
			w.Mirror("healthy", 1, nil)
			cause(w)
			w.refused(impatient, "nothing was promoted", text)
			if w.promote(mirror.Promote{Topics: []string{"healthy"}, WaitMs: 1}); w.cut("t") != nil || w.cut("healthy") == nil {
				t.Errorf("the cuts are %v and %v", w.cut("t"), w.cut("healthy"))
			}
		})
	}
}

// Goal: a record that is written while the groups are copied is not left behind. Method: it is written in the second copy.
func TestRecordDuringTheLastCopyOfGroups(t *testing.T) {
	w := newWorld(t)
	w.commitThere("g", 1)
	w.startCopier()
	env, calls := w.env(), 0
	env.Target.Groups = describeHook{&w.groups, func() {
		if calls++; calls == 2 {
			w.Produce("t", 1, "late")
		}
	}}
	if _, err := Promote(t.Context(), env, mirror.Promote{}); err != nil || calls < 3 || !slices.Equal(w.cut("t"), []record.Offset{3, 1}) {
		t.Errorf("the cut is %v after %d copies, %v", w.cut("t"), calls, err)
	}
}

type describeHook struct {
	mirror.Groups
	before func()
}

func (h describeHook) Describe(ctx context.Context, names []string) []mirror.Group {
	h.before()
	return h.Groups.Describe(ctx, names)
}

// Goal: a promotion can be repeated after a crash at any step, and no topic is ever writable before its groups are here.
// Method: the context ends at the nth call of the target, for each n in turn, on the same clusters; the clock skips the waits.
func TestCrashAtEachStep(t *testing.T) {
	w := newWorld(t)
	w.Mirror("u", 1, nil)
	w.commitThere("g", 2)
	for n := int64(1); w.cut("t") == nil || w.cut("u") == nil; n++ {
		ctx, crash := context.WithCancel(t.Context())
		var calls atomic.Int64
		w.Logs.SetHook(func(_ context.Context, method string, _ mirror.Partition) error {
			if w.Advance(stillTime / 2); calls.Add(1) == n {
				crash()
			}
			if g := w.groups.Describe(ctx, []string{"g"})[0]; method == "Promote" && len(g.Offsets) == 0 {
				t.Errorf("step %d: a topic is promoted before the group is copied", n)
			}
			return nil
		})
		w.groups.Delete("g")
		if w.cut("t") != nil { // its offsets were copied before, and are not copied again
			w.groups.Commit("g", false, mirror.GroupOffset{Topic: "t", Offset: 2})
		}
		if _, err := Promote(ctx, w.env(), mirror.Promote{}); err != nil && ctx.Err() == nil {
			t.Fatalf("step %d: %v", n, err)
		}
		crash()
	}
	if !slices.Equal(w.cut("t"), []record.Offset{3, 0}) {
		t.Errorf("the cut is %v", w.cut("t"))
	}
}

// Goal: promotions at the same time agree, also when the first one's producers write at once. Method: four of them.
func TestConcurrentPromotions(t *testing.T) {
	w := newWorld(t)
	site.Each(4, 4, func(int) {
		got, err := Promote(t.Context(), w.env(), mirror.Promote{})
		if err != nil || !slices.Equal(got.Topics[0].Cut, []int64{3, 0}) {
			t.Errorf("got %+v, %v", got, err)
			return
		}
		w.Logs.Append("t", 0, sitetest.Words("local")...)
	})
}

// Goal: a request reports a way back that another one has ended, and ends none that it has not checked.
// Method: the other request runs between this one's steps.
func TestConcurrentChangesOfTheWayBack(t *testing.T) {
	w := newWorld(t)
	w.Mirror("u", 1, nil)
	w.promote(mirror.Promote{})
	turn := func(name string, on bool) {
		topic, _ := w.Logs.Topic(name)
		sitetest.Must(t, w.Logs.Promote(t.Context(), topic, mirror.Promotion{Reverse: on}))
	}
	env := w.env()
	env.Target.Logs = promoteHook{w.Logs, func() { turn("t", false) }}
	_, err := Promote(t.Context(), env, mirror.Promote{Topics: []string{"t"}, Reverse: true})
	expect(t, []string{fmt.Sprint(err)}, "another request has ended its way back")

	turn("t", true)
	w.Logs.SetHook(func(_ context.Context, method string, _ mirror.Partition) error {
		if method == "Ranges" {
			turn("u", true)
		}
		return nil
	})
	if got := w.promote(mirror.Promote{EndReverse: true}).Topics; got[0].Reverse || !got[1].Reverse {
		t.Errorf("got %+v", got)
	}
}

type promoteHook struct {
	mirror.Logs
	after func()
}

func (h promoteHook) Promote(ctx context.Context, t mirror.Topic, p mirror.Promotion) error {
	defer h.after()
	return h.Logs.Promote(ctx, t, p)
}

// Goal: while producers stand still, the other cluster gets no request for each topic, and the last batches are read again only where
// an end has moved. Method: 200 topics, of which one grows after the first comparison.
func TestRequestsOfManyTopics(t *testing.T) {
	integration.Slow(t)
	const topics = 200
	w := newWorld(t)
	for i := range topics {
		w.Mirror(fmt.Sprint("many-", i), 1, nil)
		w.Produce(fmt.Sprint("many-", i), 0, "a")
	}
	w.commitThere("g", 1)
	w.catchUp()
	var (
		requests, looks, copies atomic.Int64
		hasGrown                atomic.Bool
		readAgain               sync.Map
	)
	w.Logs.SetHook(func(_ context.Context, method string, p mirror.Partition) error {
		if method == "Ranges" && p.Topic == "many-0" {
			looks.Add(1)
		} else if method == "Read" && hasGrown.Load() {
			readAgain.Store(p.Topic, true)
		}
		return nil
	})
	env := w.env()
	env.Source = w.NewClient(kgo.WithHooks(requestCounter{&requests}))
	env.Target.Groups = describeHook{&w.groups, func() {
		if copies.Add(1) == 3 { // the first copy of the group reads it twice
			w.Produce("t", 0, "late")
			w.catchUp()
			hasGrown.Store(true)
		}
	}}
	if _, err := Promote(t.Context(), env, mirror.Promote{}); err != nil || !slices.Equal(w.cut("t"), []record.Offset{4, 0}) {
		t.Fatalf("the cut is %v, %v", w.cut("t"), err)
	}
	for _, name := range []string{"t", "many-0"} {
		if _, read := readAgain.Load(name); read != (name == "t") {
			t.Errorf("topic %s is read again: %v", name, read)
		}
	}
	const perLook = 7 // three kinds of offsets, and metadata before each request
	if others := requests.Load() - perLook*looks.Load(); others > topics/2 {
		t.Errorf("the other cluster has got %d requests beside those for its ends", others)
	}
}

type requestCounter struct{ *atomic.Int64 }

func (c requestCounter) OnBrokerWrite(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	c.Add(1)
}

// Goal: a partial failure returns what was promoted, and the repeat does the rest. Method: one topic grows at the last moment.
func TestPartialFailure(t *testing.T) {
	w := newWorld(t)
	w.Mirror("u", 1, nil)
	w.Logs.SetHook(func(_ context.Context, method string, p mirror.Partition) error {
		if method == "Promote" && p.Topic == "u" {
			return mirror.ErrMoved
		}
		return nil
	})
	got, err := Promote(t.Context(), w.env(), mirror.Promote{})
	if expect(t, []string{fmt.Sprint(err)}, "1 of 2 topics", "u has grown", "repeat"); len(got.Topics) != 1 {
		t.Errorf("got %+v", got)
	}
	w.Logs.SetHook(nil)
	if got := w.promote(mirror.Promote{}).Topics; !got[0].Already || got[1].Already {
		t.Errorf("the repeat returns %+v", got)
	}
}

// Goal: a group that still consumes in the other cluster is named, and an idle one is not. Method: one of each.
func TestConsumingGroupIsNamed(t *testing.T) {
	w := newWorld(t)
	w.commitThere("busy", 1)
	w.commitThere("idle", 1)
	w.NewClient(kgo.ConsumerGroup("busy"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	_, err := w.Source.WaitGroupStable(t.Context(), "busy", 1)
	sitetest.Must(t, err)
	expect(t, w.promote(mirror.Promote{}).Warnings, `in the other cluster: "busy". What they commit`)
}

// Goal: a forced promotion needs no source, and reports the lag as it was last known.
// Method: a source that responds, one that is gone, and one that takes requests but never responds.
func TestForce(t *testing.T) {
	for _, source := range []string{"responds", "gone", "silent"} {
		t.Run(source, func(t *testing.T) {
			w := newWorld(t)
			w.Produce("t", 0, "d e")
			env := w.env()
			for n, end := range []record.Offset{4, 0} {
				topic, _ := w.Logs.Topic("t")
				c := mirror.Checkpoint{TopicID: topic.ID.String(), SourceStable: end, SourceEnd: end, CheckedMs: w.Now().UnixMilli()}
				env.Stored[mirror.CheckpointName(topic.Partition(n))] = connect.Position{Note: c.Note()}
			}
			want := int64(1)
			switch source {
			case "responds":
				want = 2
			case "gone":
				env.Source = nil
			case "silent":
				integration.Slow(t)
				w.Source.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
					w.Source.KeepControl()
					return nil, nil, true
				})
			}
			got, err := Promote(t.Context(), env, mirror.Promote{Force: true})
			sitetest.Must(t, err)
			if p := got.Topics[0]; !p.Forced || p.LagRecords != want || p.LagKnownMs == 0 || !slices.Equal(p.Cut, []int64{3, 0}) {
				t.Errorf("got %+v, want the lag %d", got, want)
			}
			if source != "responds" {
				expect(t, got.Warnings, "as old as the mirror's last refresh")
			}
		})
	}
}

// Goal: a forced promotion gives no age for a lag that it has just seen to be zero. Method: an idle topic.
func TestForcedWithoutLag(t *testing.T) {
	if got := newWorld(t).promote(mirror.Promote{Force: true}).Topics[0]; !got.Forced || got.LagRecords != 0 || got.LagKnownMs != 0 {
		t.Errorf("got %+v", got)
	}
}

// Goal: the way back begins only at the cut, survives a repeated promotion, and ends only when it is complete.
// Method: a topic is promoted, reversed later, written to and moved back; another has a forgotten producer.
func TestReverseAndBack(t *testing.T) {
	w := newWorld(t)
	w.Mirror("u", 1, nil)
	w.promote(mirror.Promote{})
	w.Produce("u", 0, "forgotten")
	w.refused(mirror.Promote{Reverse: true}, "u/0 has been written by others")
	denied := w.Source.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, Err: kerr.ClusterAuthorizationFailed, Count: -1})
	w.refused(mirror.Promote{Topics: []string{"t"}, Reverse: true}, "idempotent writes")
	denied.Remove()
	w.promote(mirror.Promote{Topics: []string{"t"}, Reverse: true})
	if got := w.promote(mirror.Promote{Force: true}).Topics; !got[0].Reverse || got[1].Reverse {
		t.Fatalf("the repeat returns %+v", got)
	}
	w.Logs.Skip("t", 0, 1)
	w.Logs.Append("t", 0, sitetest.Words("d")...)
	end := mirror.Promote{Topics: []string{"t"}, EndReverse: true}
	w.refused(end, "t/0 has 2 offsets")
	stop := sitetest.Run(t, reverse.New(w.env()))
	sitetest.Await(t, "the record is there", func() bool { return w.Source.PartitionInfo("t", 0).HighWatermark == 4 })
	stop()
	w.Logs.Skip("t", 0, 1)
	w.groups.Commit("g", false, mirror.GroupOffset{Topic: "t", Offset: 6})
	got := w.promote(end)
	if g, _ := w.Admin.FetchManyOffsets(t.Context(), "g")["g"].Fetched.Lookup("t", 0); g.At != 4 || got.Topics[0].Reverse {
		t.Errorf("the group is at %d there; got %+v", g.At, got)
	}
	w.promote(mirror.Promote{Topics: []string{"t"}, Reverse: true})
	w.Produce("t", 0, "foreign")
	w.refused(end, "written by others")
	end.Force = true
	expect(t, w.promote(end).Warnings, "has ended although t/0")
}

// Goal: a forced promotion with lag cannot have a way back, and then promotes nothing. Method: one record is not copied.
func TestForcedReverseWithLag(t *testing.T) {
	w := newWorld(t)
	w.Produce("t", 0, "d")
	w.refused(mirror.Promote{Force: true, Reverse: true}, "t/0", "leave out --reverse")
}
