package topology_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

var versionedTexts = topology.VersionedKV("v", serde.String, serde.String, 100*ms)

// asOfJoined looks lefts up in the versions of rights; the changes of the table go to Upper.
func asOfJoined(failures *int, opts ...topology.Option) func(*topology.Builder) {
	return func(b *topology.Builder) {
		var lateL, lateR topology.Stream[string, string]
		l, table := topology.From(b, lefts), topology.From(b, rights).ToTable(versionedTexts, topology.LateTo(&lateR))
		table.ToStream().To(Upper)
		joined := topology.LeftJoinTable(l, table, glueLeft, append(opts, topology.LateTo(&lateL))...)
		balking(failures, "balk1", joined).To(pairsOut)
		lateL.Merge(lateR).To(lateLefts)
	}
}

// Goal: only the newest version of a key is a change of the table, a deletion too; what is older than the history is late,
// by the table's own time and not by that of the stream. Method: versions out of order.
func TestVersionedTable(t *testing.T) {
	r := newRig(t, asOfJoined(new(int)), 1)
	passTime(r, 5000)
	send(r, rights, 200, "k", "2")
	send(r, rights, 150, "k", "1")
	tombstone(r, rights, 160, "k")
	send(r, rights, 200, "k", "3")
	tombstone(r, rights, 220, "k")
	r.restart(false)
	send(r, rights, 210, "k", "4")
	send(r, rights, 220, "k", "5")
	send(r, rights, 120, "j", "6")
	send(r, rights, 119, "i", "7")
	r.raw(rights.Name, record.Record{TimestampMs: 220, Value: []byte("8")})
	r.want(got(r, Upper), "k=2@200 k=3@200 k=null@220 k=5@220 j=6@120")
	r.want(got(r, lateLefts), "i=7@119")
}

// Goal: rows keep their bytes; old versions and deletions go, and the newest value stays. Method: the rows before and after
// the history has passed.
func TestVersionedRows(t *testing.T) {
	r := newRig(t, asOfJoined(new(int)), 1)
	send(r, rights, 1, "k", "a")
	send(r, rights, 2, "k", "b")
	tombstone(r, rights, 3, "d")
	r.want(rowsInHex(r, "v"), "6b=000000000000000262")
	r.want(rowsInHex(r, "v-history"), "00=0000000000000003 0001640000000000000003=000000000000000300 "+
		"00016b0000000000000001=00000000000000010161 0100000000000000026b=0000000000000002 01000000000000000364=0000000000000003")
	passTime(r, 5000)
	send(r, rights, 0x100, "l", "c")
	r.want(rowsInHex(r, "v"), "6b=000000000000000262 6c=000000000000010063")
	r.want(rowsInHex(r, "v-history"), "00=0000000000000100")
	for _, s := range r.graph.Stores {
		if s.Retention != 0 {
			t.Errorf("the changelog of %s is cut by time", s.Name)
		}
	}
}

// Goal: a record finds what held at its time. Before the history it does as long as that is kept, and is late otherwise.
// Method: times at the bounds of two values and a deletion.
func TestJoinAsOf(t *testing.T) {
	r := newRig(t, asOfJoined(new(int)), 1)
	send(r, rights, 10, "k", "1")
	send(r, rights, 30, "k", "3")
	tombstone(r, rights, 20, "k")
	look := func(times ...int64) {
		for _, ms := range times {
			send(r, lefts, ms, "k", "x")
		}
	}
	look(30, 29, 20, 19, 10, 9, -1)
	r.want(got(r, pairsOut), "k=x3@30 k=x-@29 k=x-@20 k=x1@19 k=x1@10 k=x-@9 k=x-@-1")
	send(r, rights, 500, "k", "4")
	look(500, 499, 30, 29, 10)
	send(r, lefts, 400, "never", "y")
	r.raw(lefts.Name, record.Record{TimestampMs: 1, Value: []byte("z")})
	r.want(got(r, pairsOut), "k=x4@500 k=x3@499 k=x3@30 never=y-@400 null=z-@1")
	r.want(got(r, lateLefts), "k=x@29 k=x@10")
}

// Goal: a table keeps its versions after Filter and MapTableValues, and an inner join drops what finds none. Method: three
// versions, of which the second is filtered.
func TestJoinAsOfDerived(t *testing.T) {
	r := newRig(t, func(b *topology.Builder) {
		table := topology.TableFrom(b, rights, versionedTexts).FilterNot(func(_, v string) bool { return v == "b" })
		topology.JoinTable(topology.From(b, lefts), topology.MapTableValues(table, strings.ToUpper), glue).To(pairsOut)
	}, 2)
	for i, v := range []string{"a", "b", "c"} {
		send(r, rights, int64(10+i), "k", v)
	}
	for ms := range int64(4) {
		send(r, lefts, 9+ms, "k", "x")
	}
	r.want(got(r, pairsOut), "k=xA@10 k=xC@12")
}

// Goal: with a grace records find versions that come after them; they leave once, in the order of their times and then of
// their coming, with their headers, also when the table's time leaps over its whole history. Method: a restart and a retry
// while they wait.
func TestJoinGrace(t *testing.T) {
	failures := 2
	r := newRig(t, asOfJoined(&failures, topology.JoinGrace(10*ms)), 1)
	r.raw(lefts.Name, record.Record{TimestampMs: 21, Key: []byte("k"), Value: []byte("b"), Headers: []record.Header{{Key: "h"}}})
	r.want(rowsInHex(r, "v-join-buffer"), "01000000000000001500000000=0000000000000015026b0262026800")
	send(r, lefts, 20, "k", "a")
	r.restart(true)
	send(r, lefts, 21, "k", "balk")
	send(r, lefts, 21, "never", "c")
	send(r, rights, 30, "k", "2")
	send(r, rights, 15, "k", "1")
	r.want(got(r, pairsOut), "")
	send(r, lefts, 19, "k", "behind")
	passTime(r, 31)
	r.want(got(r, pairsOut), "k=behind1@19 k=a1@20")
	send(r, rights, 5000, "k", "3")
	r.want(fmt.Sprint(r.out[pairsOut.Name][0].Headers, r.retries, r.rows("v-join-buffer"), r.late), "[{h []}] 2 0 map[]")
	r.want(got(r, pairsOut), "k=b1@21 k=balk1@21 never=c-@21")
}

// Goal: more records than leave in one step wait over lost state, and leave when nothing comes any more; a test reads the
// versions. Method: whole tasks with IdleAfter.
func TestJoinGraceOnTasks(t *testing.T) {
	store := topology.VersionedKV("v", serde.String, serde.String, time.Hour)
	d := tt.New(t, built(t, func(b *topology.Builder) {
		topology.JoinTable(topology.From(b, lefts), topology.TableFrom(b, rights, store), glue, topology.JoinGrace(time.Minute)).To(pairsOut)
	}, topology.IdleAfter(time.Second)), tt.Partitions(3))
	start := d.Now()
	var sent []texts
	var want pairs
	for i := range 600 {
		sent, want = append(sent, texts{Key: "k", Value: fmt.Sprint(i)}), append(want, tt.P("k", fmt.Sprint(i, "old")))
	}
	tt.SendBatch(d, lefts, sent...)
	d.Advance(time.Second)
	tt.Send(d, rights, "k", "new")
	tt.SendRecord(d, rights, texts{Key: "k", Value: "old", Meta: topology.Meta{Time: start}})
	d.Advance(time.Second)
	d.LoseState()
	tt.ExpectNone(d, pairsOut)
	d.Advance(2 * time.Minute)
	tt.Expect(d, pairsOut, want...)
	newest, _ := tt.Store(d, store, "k")
	then, _ := tt.StoreAsOf(d, store, "k", start.Add(999*ms))
	if _, before := tt.StoreAsOf(d, store, "k", start.Add(-ms)); newest != "new" || then != "old" || before {
		t.Errorf("newest %q, then %q, before: %t", newest, then, before)
	}
}

// historian is a processor that has a versioned store.
type historian struct {
	store topology.Store[string, string]
	rows  *topology.Versioned[string, string]
	do    func(rows *topology.Versioned[string, string], r texts) error
}

func (h *historian) Init(c *stringContext) (err error) {
	h.rows, err = topology.OpenVersioned(c, h.store)
	return err
}

func (h *historian) Process(_ *stringContext, r texts) error { return h.do(h.rows, r) }
func (h *historian) Close() error                            { return nil }

// allVersions is a versioned store that forgets nothing: by key and time the value, or "" for a deletion.
type allVersions map[string]map[int64]string

func (m allVersions) asOf(key string, ms int64) (v string, since int64) {
	for since = ms; since >= 0; since-- {
		if v, ok := m[key][since]; ok {
			return v, since
		}
	}
	return "", 0
}

// check compares what the store says of a key: within the history all, and before it whatever it finds.
func (m allVersions) check(rows *topology.Versioned[string, string], key string, clock int64) error {
	for ms := clock - 150; ms <= clock+5; ms += 5 {
		v, since, ok, err := rows.GetAsOf(key, time.UnixMilli(ms))
		if ms > clock {
			v, since, ok, err = rows.Get(key)
		}
		want, wantSince := m.asOf(key, ms)
		if err != nil || (ok || ms >= clock-100) && v != want || ok && since.UnixMilli() != wantSince {
			return fmt.Errorf("%q as of %d is %q since %d, expected %q since %d; error: %w", key, ms, v, since.UnixMilli(), want, wantSince, err)
		}
	}
	return nil
}

// Goal: a processor reads what a store that forgets nothing would say, and in the end only the newest values are left.
// Method: random values and deletions, out of order and often at the same time, with restarts and records that are tried again.
func TestVersionedAgainstModel(t *testing.T) {
	rng, model, clock, failures := rand.New(rand.NewPCG(1, 2)), allVersions{"": {}, "a": {}, "ab": {}, "end": {}}, int64(0), 0
	do := func(rows *topology.Versioned[string, string], r texts) (err error) {
		kept, ms := false, r.Time.UnixMilli()
		if r.NullValue {
			kept, err = rows.Delete(r.Key, r.Time)
		} else {
			kept, err = rows.Put(r.Key, r.Value, r.Time)
		}
		if clock = max(clock, ms); kept {
			model[r.Key][ms] = r.Value
		}
		if err == nil {
			err = model.check(rows, r.Key, clock)
		}
		if err != nil || kept != (ms >= clock-100) {
			t.Fatalf("at %d, kept %t at %d: %v", clock, kept, ms, err)
		}
		return notYet(&failures)
	}
	r := newRig(t, func(b *topology.Builder) {
		topology.Process(topology.From(b, rights), func() topology.Processor[string, string, string, string] {
			return &historian{store: versionedTexts, do: do}
		}, topology.Using(versionedTexts), againLater)
	}, 1)
	for i := range int64(600) {
		key, ms := []string{"", "a", "ab"}[rng.IntN(3)], 200+10*(i-rng.Int64N(15))
		if failures = rng.IntN(10) / 9; rng.IntN(3) == 0 {
			tombstone(r, rights, ms, key)
		} else {
			send(r, rights, ms, key, fmt.Sprint(i))
		}
		if rng.IntN(50) == 0 {
			r.restart(true)
		}
	}
	if send(r, rights, 7000, "end", "x"); r.rows("v-history") != 1 || r.retries == 0 {
		t.Errorf("after %d retries the history has %s", r.retries, rowsInHex(r, "v-history"))
	}
}

// Goal: a store is opened only as what it is. Method: each of the two functions with the other's store.
func TestOpenVersionedOrNot(t *testing.T) {
	for want, p := range map[string]topology.Processor[string, string, string, string]{
		"open it with topology.OpenVersioned":  &stateful{store: versionedTexts},
		"declare it with topology.VersionedKV": &historian{store: memory},
	} {
		d := drive(t, func(b *topology.Builder) {
			topology.Process(topology.From(b, Lines), func() topology.Processor[string, string, string, string] { return p },
				topology.Using(versionedTexts, memory))
		})
		if err := d.Failed(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, expected %q", err, want)
		}
	}
}
