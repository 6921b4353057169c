package topology_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

var (
	perSession  = topology.SessionKV("per-session", serde.String, serde.Int64)
	sessionsOut = topology.NewTopic("sessions", topology.SessionSerde(serde.String), serde.Int64)
)

// sessionCount counts payments in sessions, and writes what comes late elsewhere.
func sessionCount(w topology.SessionWindows, opts ...topology.Option) func(b *topology.Builder) {
	return func(b *topology.Builder) {
		counts := topology.CountSessions(topology.From(b, payments).GroupByKey(), w, perSession, opts...)
		counts.ToStream().To(sessionsOut)
		counts.Late().To(lateOnes)
	}
}

// sendAt sends a payment of 1 at each time.
func sendAt(r *rig, key string, times ...int64) {
	r.t.Helper()
	for _, at := range times {
		send(r, payments, at, key, 1)
	}
}

// tick moves stream time on with a record that operators skip.
func tick(r *rig, ms int64) { r.raw(payments.Name, record.Record{TimestampMs: ms}) }

// rowsInHex shows the rows of a store of the first task.
func rowsInHex(r *rig, store string) string {
	var lines []string
	rows := r.order[0].stores[store].rows
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		lines = append(lines, fmt.Sprintf("%x=%x", key, rows[key]))
	}
	return strings.Join(lines, " ")
}

func built(t *testing.T, f func(*topology.Builder), opts ...topology.BuilderOption) *topology.Topology {
	t.Helper()
	b := topology.NewBuilder("app", opts...)
	f(b)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topo
}

// Goal: sessions grow both ways and join up to exactly the gap; what they were before is deleted first, and a record within
// one only changes it; keys come back from a topic with both ends. Method: times around the gap, and a longer key.
func TestSessions(t *testing.T) {
	r := newRig(t, sessionCount(topology.Sessions(10*ms).Grace(100*ms)), 1)
	sendAt(r, "kk", 25)
	sendAt(r, "k", 20, 30, 41, 25, 10)
	r.want(got(r, sessionsOut), "kk[25,25]=1@25 k[20,20]=1@20 k[20,20]=null@30 k[20,30]=2@30 k[41,41]=1@41 k[20,30]=3@30 "+
		"k[20,30]=null@10 k[10,30]=4@30")
	sendAt(r, "k", 31)
	r.want(got(r, sessionsOut), "k[10,30]=null@31 k[41,41]=null@31 k[10,41]=6@41")
	tombstone(r, payments, 42, "k")
	tick(r, 42)
	r.want(got(r, sessionsOut)+got(r, lateOnes), "")
	r.want(fmt.Sprint(r.skipped), "map[countSessions-1: null key:1 countSessions-1: null value:1]")
}

// Goal: a session takes records until stream time passes its end, the gap and the grace, and never changes afterwards; an
// old record counts where it reaches an open session. Method: times around that moment.
func TestSessionsAndLateRecords(t *testing.T) {
	r := newRig(t, sessionCount(topology.Sessions(10*ms).Grace(5*ms)), 1)
	sendAt(r, "k", 20)
	tick(r, 35)
	sendAt(r, "k", 20)
	tick(r, 36)
	sendAt(r, "k", 20, 28, 19, 22)
	sendAt(r, "new", 20, 21, 12)
	r.want(got(r, sessionsOut), "k[20,20]=1@20 k[20,20]=2@20 k[28,28]=1@28 k[28,28]=null@22 k[22,28]=2@28 "+
		"new[21,21]=1@21 new[21,21]=null@12 new[12,21]=2@21")
	r.want(got(r, lateOnes), "k=1@20 k=1@19 new=1@20")
	r.want(fmt.Sprint(r.late), "map[countSessions-1:3]")
}

// Goal: final results come once, in the order of their ends, also when stream time is lost or the record is tried again.
// Method: a session that has grown past another one, a failure after the operator, and a restart.
func TestFinalSessions(t *testing.T) {
	failures := 0
	r := newRig(t, func(b *topology.Builder) {
		counts := topology.CountSessions(topology.From(b, payments).GroupByKey(), topology.Sessions(10*ms), perSession, topology.EmitFinal())
		stubborn(&failures, counts.ToStream()).To(sessionsOut)
		counts.Late().To(lateOnes)
	}, 1)
	sendAt(r, "a", 1)
	sendAt(r, "b", 5)
	sendAt(r, "a", 9)
	tick(r, 15)
	r.want(got(r, sessionsOut), "")
	failures = 2
	sendAt(r, "c", 20)
	r.want(fmt.Sprint(got(r, sessionsOut), " ", r.retries), "b[5,5]=1@5 a[1,9]=2@9 2")
	r.restart(false)
	sendAt(r, "a", 9)
	tick(r, 31)
	r.want(got(r, sessionsOut), "c[20,20]=1@20")
	r.want(got(r, lateOnes), "a=1@9")
}

// Goal: a session that goes on for longer than the retention stays, and one that has ended leaves nothing behind. Method:
// the least retention.
func TestSessionsExpire(t *testing.T) {
	r := newRig(t, sessionCount(topology.Sessions(10*ms).Retention(10*ms)), 1)
	for at := int64(0); at < 100; at += 10 {
		sendAt(r, "k", at)
	}
	got(r, sessionsOut)
	sendAt(r, "k", 100)
	r.want(got(r, sessionsOut), "k[0,90]=null@100 k[0,100]=11@100")
	tick(r, 110)
	r.want(fmt.Sprint(r.rows("per-session")), "2")
	tick(r, 111)
	r.want(rowsInHex(r, "per-session"), "")
}

// Goal: the merger gets the earlier result first; a record that is rejected changes nothing. Method: values joined as text.
func TestSessionsMergeInOrder(t *testing.T) {
	out := topology.NewTopic("texts", sessionsOut.Key, serde.String)
	r := newRig(t, func(b *topology.Builder) {
		topology.TryAggregateSessions(topology.From(b, payments).GroupByKey(), topology.Sessions(10*ms).Grace(time.Second),
			func() string { return "^" },
			func(_ context.Context, r topology.Record[string, int64], so string) (string, error) {
				if r.Value == 0 {
					return "", errors.New("nothing paid")
				}
				return fmt.Sprint(so, r.Value), nil
			},
			func(k, earlier, later string) string { return earlier + k + later },
			topology.SessionKV("texts", serde.String, serde.String), topology.OnError(topology.Skip.Always)).ToStream().To(out)
	}, 1)
	for v, at := range []int64{20, 30, 10, 0, 20} {
		send(r, payments, at, "+", int64(v+1)%4)
	}
	r.want(got(r, out), "+[20,20]=^1@20 +[20,20]=null@30 +[20,30]=^12@30 +[20,30]=null@10 +[10,30]=^123@30 +[10,30]=^1231@30")
	send(r, payments, 50, "+", 4)
	send(r, payments, 40, "+", 5)
	r.want(got(r, out), "+[50,50]=^4@50 +[10,30]=null@40 +[50,50]=null@40 +[10,50]=^1231+^45@50")
}

// Goal: rows and keys of sessions keep their bytes. Method: one session that is over and one that is open.
func TestSessionRows(t *testing.T) {
	r := newRig(t, sessionCount(topology.Sessions(10*ms), topology.EmitFinal()), 1)
	sendAt(r, "k", 1, 2, 32)
	r.want(rowsInHex(r, "per-session"), "80016b0000000000000001=00000000000000020000000000000002 "+
		"80016b0000000000000020=00000000000000200000000000000001 ff=0000000000000020 "+
		"ff6b000000000000000280016b0000000000000001= ff6f000000000000002080016b0000000000000020=")
	r.want(fmt.Sprintf("%x", r.out[sessionsOut.Name][0].Key), "6b00000000000000020000000000000001")
}

// Goal: final results of sessions and sliding windows, and changes that are held back, come by the clock where no record
// comes, once, and outlive the loss of the disk; tests can look at sessions. Method: whole tasks on three partitions.
func TestIdleSessionsSlidesAndSuppression(t *testing.T) {
	slid := topology.NewTopic("slid", topology.WindowedSerdeFor(serde.String, topology.Sliding(time.Minute)), serde.Int64)
	limited := topology.NewTopic("limited", serde.String, serde.Int64)
	d := topologytest.New(t, built(t, func(b *topology.Builder) {
		sessionCount(topology.Sessions(time.Minute), topology.EmitFinal())(b)
		g := topology.From(b, payments).GroupByKey()
		topology.CountWindowed(g, topology.Sliding(time.Minute), perKey, topology.EmitFinal()).ToStream().To(slid)
		g.Count(sumStore).Suppress("held", topology.UntilTimeLimit(2*time.Minute)).ToStream().To(limited)
	}, topology.IdleAfter(time.Minute)), topologytest.Partitions(3))
	start := d.Now()
	topologytest.Send(d, payments, "k", 1)
	d.Advance(30 * time.Second)
	topologytest.Send(d, payments, "k", 1)
	topologytest.Send(d, payments, "other", 1)
	d.Advance(time.Second)
	d.LoseState()
	open := topologytest.P(topology.Session[string]{Key: "k", Start: start, End: start.Add(30 * time.Second)}, int64(2))
	if got := topologytest.StoreSessions(d, perSession, "k"); fmt.Sprint(got) != fmt.Sprintf("[%v]", open) {
		t.Errorf("sessions of k: %v", got)
	}
	if sessions, windows := topologytest.StoreAllSessions(d, perSession), topologytest.StoreWindows(d, perKey); len(sessions) != 2 ||
		len(windows) != 4 {
		t.Errorf("sessions %v, windows %v", sessions, windows)
	}
	d.Advance(119 * time.Second)
	topologytest.ExpectNone(d, sessionsOut)
	topologytest.ExpectNone(d, limited)
	d.Advance(5 * time.Second)
	if sessions, windows := topologytest.Read(d, sessionsOut), topologytest.Read(d, slid); len(sessions) != 2 || len(windows) != 4 {
		t.Errorf("sessions %v, windows %v", sessions, windows)
	}
	d.Advance(time.Minute)
	topologytest.Expect(d, limited, topologytest.P("k", int64(2)), topologytest.P("other", int64(1)))
	d.LoseState()
	d.Advance(time.Hour)
	topologytest.ExpectNone(d, sessionsOut)
	topologytest.ExpectNone(d, slid)
	topologytest.ExpectNone(d, limited)
}

// Goal: faults in sessions, sliding windows, Suppress and Cogroup are errors of Build that name the line. Method: one each.
func TestFaultsOfWindows(t *testing.T) {
	type grouped = topology.Grouped[string, int64]
	keys, zero := topology.BufferBound{Keys: 1}, func() int64 { return 0 }
	for want, f := range map[string]func(g grouped){
		"gap of sessions is 0s": func(g grouped) { topology.CountSessions(g, topology.Sessions(0), perSession) },
		"sessions are kept for 1s": func(g grouped) {
			topology.CountSessions(g, topology.Sessions(time.Hour).Retention(time.Second), perSession)
		},
		"aggregateSessions-1 has no function": func(g grouped) {
			topology.AggregateSessions(g, topology.Sessions(ms), zero, addPaid, nil, perSession)
		},
		"sliding windows are 0s apart": func(g grouped) { topology.CountWindowed(g, topology.Sliding(0), perKey) },
		"22ms is the least":            func(g grouped) { topology.CountWindowed(g, topology.Sliding(10*ms).Retention(21*ms), perKey) },
		"is not told how long":         func(g grouped) { g.Count(sumStore).Suppress("held", topology.Suppression{}) },
		"not the result of windows":    func(g grouped) { g.Count(sumStore).Suppress("held", topology.UntilWindowsClose()) },
		"has an empty name":            func(g grouped) { g.Count(sumStore).Suppress("", topology.UntilTimeLimit(0)) },
		"a time limit of -1ms":         func(g grouped) { g.Count(sumStore).Suppress("held", topology.UntilTimeLimit(-ms)) },
		"a bound of 0 keys": func(g grouped) {
			g.Count(sumStore).Suppress("held", topology.UntilTimeLimit(ms).FailAbove(topology.BufferBound{}))
		},
		"results that are not final": func(g grouped) {
			topology.CountWindowed(g, topology.Tumbling(ms), perKey).Suppress("held", topology.UntilWindowsClose().EmitEarlyAbove(keys))
		},
		"name one with WithValue": func(g grouped) {
			topology.MapTableValues(g.Count(sumStore), func(int64) order { return order{} }).Suppress("held", topology.UntilTimeLimit(ms))
		},
		"cogroup-1 has no function": func(g grouped) { topology.Cogroup(nil, topology.Adding(g, addPaid)).Aggregate(sumStore) },
		"nothing is late": func(g grouped) {
			topology.Cogroup(zero, topology.Adding(g, addPaid).LateInto(new(topology.Stream[string, int64]))).Aggregate(sumStore)
		},
		"is of another builder": func(g grouped) {
			other := topology.From(topology.NewBuilder("other"), payments).GroupByKey()
			topology.Cogroup(zero, topology.Adding(g, addPaid), topology.Adding(other, addPaid)).Aggregate(sumStore)
		},
	} {
		b := topology.NewBuilder("app")
		f(topology.From(b, payments).GroupByKey())
		_, err := b.Build()
		if !slices.ContainsFunc(strings.Split(fmt.Sprint(err), "\n"), func(line string) bool {
			return strings.Contains(line, want) && strings.Contains(line, "session_test.go:")
		}) {
			t.Errorf("%q is not in: %v", want, err)
		}
	}
}

// Goal: no bytes make the decoders of sessions panic, and a key that decodes is written alike. Method: any bytes.
func FuzzSessionKey(f *testing.F) {
	f.Add([]byte("k0123456701234567"))
	f.Add([]byte("\x80\x01k01234567"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, _, ok, err := perSession.DecodeRow("app", b, b); ok && err != nil {
			t.Errorf("a session and an error: %v", err)
		}
		s, err := sessionsOut.Key.Decode(b, serde.Info{})
		if err != nil {
			return
		}
		if again, err := sessionsOut.Key.Append(nil, serde.Info{}, s); err != nil || string(again) != string(b) {
			t.Errorf("%x became %x, %v", b, again, err)
		}
	})
}

// Goal: a final result comes once, also where a longer session with the same start was there before and its result became
// null. Method: a session that grows backwards, is wiped out, and begins again.
func TestSessionBeginsAgain(t *testing.T) {
	out := topology.NewTopic("out", topology.SessionSerde(serde.String), serde.Bytes)
	r := newRig(t, func(b *topology.Builder) {
		topology.AggregateSessions(topology.From(b, payments).GroupByKey(), topology.Sessions(10*ms).Grace(20*ms),
			func() []byte { return nil }, func(_ string, v int64, _ []byte) []byte { return map[int64][]byte{1: {1}}[v] },
			func(_ string, a, _ []byte) []byte { return a }, topology.SessionKV("s", serde.String, serde.Bytes), topology.EmitFinal(),
		).ToStream().To(out)
	}, 1)
	sendAt(r, "k", 30, 20)
	send(r, payments, 25, "k", 0)
	sendAt(r, "k", 20)
	tick(r, 100)
	r.want(got(r, out), "k[20,20]=[1]@20")
}
