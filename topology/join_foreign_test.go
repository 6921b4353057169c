package topology_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

func textStore(name string) topology.Store[string, string] {
	return topology.KV(name, serde.String, serde.String)
}

// beforeDot is the foreign key of a value "key.rest"; one without a dot has none.
func beforeDot(_, v string) (string, bool) {
	key, _, ok := strings.Cut(v, ".")
	return key, ok
}

func bothTables(b *topology.Builder) (l, r topology.Table[string, string]) {
	return topology.TableFrom(b, lefts, textStore("l")), topology.TableFrom(b, rights, textStore("r"))
}

func foreignJoined(left bool) func(*topology.Builder) {
	return func(b *topology.Builder) {
		if l, r := bothTables(b); left {
			topology.LeftJoinForeign(l, r, beforeDot, glueLeft, textStore("j")).ToStream().To(pairsOut)
		} else {
			topology.JoinForeign(l, r, beforeDot, glue, textStore("j")).ToStream().To(pairsOut)
		}
	}
}

// Goal: the result follows every kind of change on either side, with the later time and no deletion of what was not there;
// no subscription outlives its row. Method: one script for both joins, with a restart before each step.
func TestJoinForeign(t *testing.T) {
	for _, left := range []bool{false, true} {
		r := newRig(t, foreignJoined(left), 3)
		for i, step := range []struct {
			to                      topology.Topic[string, string]
			ms                      int64
			key, value, inner, left string
		}{
			{lefts, 10, "a", "p.", "", "a=p.-@10"},
			{rights, 5, "p", "1", "a=p.1@10", "a=p.1@10"},
			{rights, 30, "pp", "2", "", ""},
			{lefts, 11, "b", "p.", "b=p.1@11", "b=p.1@11"},
			{rights, 20, "p", "3", "a=p.3@20 b=p.3@20", "a=p.3@20 b=p.3@20"},
			{lefts, 21, "a", "pp.", "a=pp.2@30", "a=pp.2@30"},
			{rights, 31, "p", "null", "b=null@31", "b=p.-@31"},
			{lefts, 32, "a", "q.", "a=null@32", "a=q.-@32"},
			{rights, 33, "", "4", "", ""},
			{lefts, 34, "a", ".", "a=.4@34", "a=.4@34"},
			{lefts, 35, "a", "none", "a=null@35", "a=none-@35"},
			{rights, 36, "", "5", "", ""},
			{lefts, 37, "b", "pp.", "b=pp.2@37", "b=pp.2@37"},
			{lefts, 38, "b", "null", "b=null@38", "b=null@38"},
			{lefts, 39, "b", "null", "", ""},
			{lefts, 40, "a", "null", "", "a=null@40"},
		} {
			if r.restart(i%2 == 0); step.value == "null" {
				tombstone(r, step.to, step.ms, step.key)
			} else {
				send(r, step.to, step.ms, step.key, step.value)
			}
			r.want(fmt.Sprint(i, ": ", got(r, pairsOut)), fmt.Sprint(i, ": ", map[bool]string{false: step.inner, true: step.left}[left]))
		}
		if n := r.rows("j") + r.rows("j-subscriptions"); n != 0 || len(r.skipped) > 0 {
			t.Errorf("%d rows are left, skipped: %v", n, r.skipped)
		}
	}
}

// Goal: a response to a row that has moved on is dropped, and two for the same row are one result. Method: left rows change
// before their first response is there.
func TestJoinForeignStaleResponses(t *testing.T) {
	r := newRig(t, foreignJoined(true), 2)
	send(r, rights, 1, "p", "1")
	send(r, rights, 1, "q", "2")
	for i, change := range [][2]string{{"a", "p."}, {"a", "q."}, {"b", "p."}, {"b", ""}, {"c", "p.old"}, {"c", "p.new"}} {
		rec := record.Record{TimestampMs: int64(10 + i), Key: []byte(change[0])}
		if change[1] != "" {
			rec.Value = []byte(change[1])
		}
		r.push(lefts.Name, rec)
	}
	if err := r.run(); err != nil {
		t.Fatal(err)
	}
	r.want(got(r, pairsOut), "a=q.2@11 c=p.new1@15")
	r.want(fmt.Sprint(r.skipped), "map[leftJoinForeign-10: stale response:2]")
}

// Goal: a subscription keeps its bytes, and does not move the stream time of the right side. Method: a left row from the future.
func TestJoinForeignSubscription(t *testing.T) {
	r := newRig(t, foreignJoined(false), 1)
	send(r, rights, 1, "p", "1")
	send(r, lefts, 0x100, "a", "p.")
	r.order = r.order[1:]
	r.want(rowsInHex(r, "j-subscriptions"), "017061=0000000000000100")
	r.want(fmt.Sprint(r.order[0].inst.StreamTime().UnixMilli()), "1")
}

// Goal: no task waits for the other side of a foreign-key join to keep the order of time. Method: tasks that wait an hour for
// an input that has nothing.
func TestJoinForeignHoldsNobodyUp(t *testing.T) {
	d := tt.New(t, built(t, foreignJoined(false)), tt.Tune(func(c *task.Config) { c.MaxTaskIdle = time.Hour }))
	tt.Send(d, rights, "p", "1")
	tt.Send(d, lefts, "a", "p.")
	if l, r := tt.StoreAll(d, textStore("l")), tt.StoreAll(d, textStore("r")); len(l) != 1 || len(r) != 1 {
		t.Errorf("the tables have %v and %v", l, r)
	}
	d.Advance(2 * time.Hour)
	tt.Expect(d, pairsOut, tt.P("a", "p.1"))
}

// Goal: a joiner that fails is asked again, or costs the key its row. Method: a policy that tells two errors apart.
func TestTryJoinForeign(t *testing.T) {
	failures, poison := 2, errors.New("poison")
	policy := topology.OnError(func(_ context.Context, e *topology.RecordError) topology.Decision {
		if errors.Is(e, poison) {
			return topology.Skip
		}
		return topology.RetryAfter(time.Second)
	})
	r := newRig(t, func(b *topology.Builder) {
		l, r := bothTables(b)
		topology.TryJoinForeign(l, r, beforeDot, func(_ context.Context, k, _, r string) (string, error) {
			if r == "bad" {
				return "", poison
			}
			return k + r, notYet(&failures)
		}, textStore("j"), policy).ToStream().To(pairsOut)
	}, 2)
	send(r, rights, 1, "p", "1")
	send(r, lefts, 2, "a", "p.")
	send(r, rights, 3, "p", "bad")
	if r.want(got(r, pairsOut), "a=a1@2 a=null@3"); r.retries != 2 {
		t.Errorf("%d retries", r.retries)
	}
}

// Goal: each of the two topics takes the partitions of the side that reads it, also where neither side has a number of its
// own. Method: sides after repartition topics, one of them fed by the other.
func TestJoinForeignPartitions(t *testing.T) {
	for want, sides := range map[string]func(l, r topology.Stream[string, string]) (_, _ topology.Stream[string, string]){
		"2 5": func(l, r topology.Stream[string, string]) (_, _ topology.Stream[string, string]) {
			return l.Repartition("l"), r.Repartition("r")
		},
		"2 7": func(l, r topology.Stream[string, string]) (_, _ topology.Stream[string, string]) {
			l = l.Repartition("l")
			r.To(Upper)
			return l, l.Repartition("between").Repartition("r", topology.Partitions(7))
		},
		"5 5": func(l, r topology.Stream[string, string]) (_, _ topology.Stream[string, string]) {
			l.To(Upper)
			r = r.Repartition("r")
			return r.Repartition("l"), r
		},
	} {
		topo := built(t, func(b *topology.Builder) {
			l, r := sides(topology.From(b, lefts), topology.From(b, rights))
			topology.JoinForeign(l.ToTable(textStore("l")), r.ToTable(textStore("r")), beforeDot, glue, textStore("j"))
		})
		counts, err := plan.Partitions(topo.Graph(), func(topic string) int { return map[string]int{"lefts": 2, "rights": 5}[topic] })
		for _, topics := range [][2]string{
			{"l-repartition", "r-repartition"}, {"j-response-repartition", "j-subscription-repartition"},
			{"j-changelog", "j-subscriptions-changelog"},
		} {
			if got := fmt.Sprint(counts["app-"+topics[0]], counts["app-"+topics[1]]); got != want || err != nil {
				t.Errorf("%v: %s, %v, expected %s", topics, got, err, want)
			}
		}
	}
}

// Goal: whole tasks come to the right result when many changes are under way at once, on sides with different numbers of
// partitions, and it can be joined and aggregated further. Method: batches of random changes, with crashes and lost state.
func TestJoinForeignOnTasks(t *testing.T) {
	lengths := topology.KV("lengths", serde.String, serde.Int64)
	topo := built(t, func(b *topology.Builder) {
		l, r := bothTables(b)
		both := topology.JoinTables(topology.JoinForeign(l, r, beforeDot, glue, textStore("j")), l, glue)
		topology.GroupTableBy(both, serde.String, func(k, v string) (string, int64) { return "all", int64(len(v)) }).
			Reduce(plus, minus, lengths)
	})
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 0))
		d := tt.New(t, topo, tt.Partitions(2), tt.TopicPartitions(rights.Name, 3),
			tt.Tune(func(c *task.Config) { c.MaxFetchBytes, c.BatchBytes = 256, 256 }))
		l, r := map[string]string{}, map[string]string{}
		for range 12 {
			d.CrashAfter(rng.IntN(150))
			tt.SendBatch(d, lefts, randomChanges(rng, l, func() string { return fmt.Sprint(rng.IntN(8), ".", rng.IntN(200)) })...)
			tt.SendBatch(d, rights, randomChanges(rng, r, func() string { return fmt.Sprint(rng.IntN(200)) })...)
			if d.Advance(time.Duration(rng.IntN(150)) * ms); rng.IntN(4) == 0 {
				d.LoseState()
			}
		}
		d.CrashAfter(0)
		d.Advance(time.Second)
		got, want, length := map[string]string{}, map[string]string{}, 0
		for k, v := range l {
			if right, ok := r[v[:1]]; ok {
				want[k], length = v+right, length+2*len(v)+len(right)
			}
		}
		for _, row := range tt.StoreAll(d, textStore("j")) {
			got[row.Key] = row.Value
		}
		if sum, _ := tt.Store(d, lengths, "all"); !maps.Equal(got, want) || sum != int64(length) {
			t.Errorf("seed %d: got %v and %d\nexpected %v and %d", seed, got, sum, want, length)
		}
	}
}

// randomChanges changes a table, and returns the records that do so.
func randomChanges(rng *rand.Rand, table map[string]string, value func() string) (changes []texts) {
	for range 10 {
		r := texts{Key: fmt.Sprint(rng.IntN(8)), Value: value(), NullValue: rng.IntN(5) == 0}
		r.Time = time.UnixMilli(1 + rng.Int64N(1000))
		if table[r.Key] = r.Value; r.NullValue {
			delete(table, r.Key)
		}
		changes = append(changes, r)
	}
	return changes
}

// Goal: wrong uses of foreign-key joins, versioned stores and de-duplication are faults of Build, with the line and a way
// out. Method: one topology each.
func TestBuildJoinFaults(t *testing.T) {
	seen := topology.KV("seen", serde.String, serde.Int64)
	look := func(store topology.Store[string, string], opts ...topology.Option) func(builder) {
		return func(b builder) {
			topology.JoinTable(topology.From(b, lefts), topology.TableFrom(b, rights, store), glue, opts...).To(pairsOut)
		}
	}
	for want, build := range map[string]func(builder){
		"records would go round": func(b builder) {
			l, r := bothTables(b)
			topology.JoinForeign(l, r, beforeDot, glue, textStore("j")).ToStream().To(rights)
		},
		"no serde for the values of its right table; name one with WithValue": func(b builder) {
			l, r := bothTables(b)
			structs := topology.MapTableValues(r, func(v string) order { return order{v} })
			topology.JoinForeign(l, structs, beforeDot, func(l string, _ order) string { return l }, textStore("j"))
		},
		"not partitioned by their keys": func(b builder) {
			counts := topology.CountWindowed(topology.From(b, rights).GroupByKey(), topology.Tumbling(ms), perKey)
			topology.JoinForeign(topology.TableFrom(b, lefts, memory), counts.Table,
				func(_, _ string) (w topology.Windowed[string], ok bool) { return w, true },
				func(l string, _ int64) string { return l }, textStore("j"))
		},
		"only tables of streams and processors keep versions": func(b builder) {
			topology.From(b, lefts).GroupByKey().Reduce(glue, versionedTexts)
		},
		"a global table follows no event time":  func(b builder) { topology.GlobalTableFrom(b, rights, versionedTexts) },
		"has a history of -1ms":                 look(topology.VersionedKV("v", serde.String, serde.String, -ms)),
		"has a history of 100ms only":           look(versionedTexts, topology.JoinGrace(101*ms)),
		"JoinGrace is -1ms":                     look(versionedTexts, topology.JoinGrace(-ms)),
		"only with a table that keeps versions": look(memory, topology.JoinGrace(ms)),
		"finds duplicates within -1ms":          func(b builder) { topology.From(b, lefts).Deduplicate(-ms, seen).To(Upper) },
		"does not take the option SameKey":      func(b builder) { topology.From(b, lefts).Deduplicate(ms, seen, topology.SameKey()).To(Upper) },
		"with WithSerdes at the stream": func(b builder) {
			structs := topology.MapValues(topology.From(b, lefts), func(v string) order { return order{v} })
			topology.DeduplicateBy(structs, func(k string, _ order) (string, bool) { return k, true }, ms, seen).ForEach(func(string, order) {})
		},
	} {
		b := topology.NewBuilder("app")
		build(b)
		if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "join_foreign_test.go:") {
			t.Errorf("error %v, expected %q", err, want)
		}
	}
}

// Goal: a right row with many subscribers writes a bounded amount in one step, and all of them get its last value, also over crashes
// and in a bounded run. Method: values so long that a change takes three turns; one step on its own, then two changes on whole tasks.
func TestJoinForeignHotKey(t *testing.T) {
	const subscribers = 40
	long := strings.Repeat("-", 256<<10)
	define := func(b *topology.Builder) {
		l, r := bothTables(b)
		topology.JoinForeign(l, r, beforeDot, func(_, r string) string { return r[:1] }, textStore("j")).ToStream().To(pairsOut)
	}
	r := newRig(t, define, 1)
	for i := range subscribers {
		send(r, lefts, 1, fmt.Sprint(i), "p.")
	}
	right := r.order[1]
	source := slices.IndexFunc(right.sub.Sources, func(n *plan.Node) bool { return n.Topic == rights.Name })
	if err := right.process(source, &record.Record{Key: []byte("p"), Value: []byte(long)}); err != nil || len(right.sent) != 17 {
		t.Errorf("%d records in one step, expected 16 responses and a note: %v", len(right.sent), err)
	}
	for _, crashAfter := range []int{0, 150, 170, 190, 210} {
		b := topology.NewBuilder("app", topology.UntilEnd())
		define(b)
		topo, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		d := tt.New(t, topo, tt.Partitions(2))
		for i := range subscribers {
			tt.Send(d, lefts, fmt.Sprint(i), "p.")
		}
		d.RunToEnd()
		tt.Send(d, rights, "p", "1"+long)
		tt.Send(d, rights, "p", "2"+long)
		d.CrashAfter(crashAfter)
		d.RunToEnd()
		d.CrashAfter(0)
		last := map[string]string{}
		for _, rec := range tt.Read(d, pairsOut) {
			last[rec.Key] = rec.Value
		}
		if all := strings.Join(slices.Collect(maps.Values(last)), ""); all != strings.Repeat("2", subscribers) {
			t.Errorf("crash after %d events: results are %s", crashAfter, all)
		}
	}
}
