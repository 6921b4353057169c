package topology_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

var seenIDs = topology.KV("seen", serde.String, serde.Int64)

// Goal: a key passes once within the time, in either direction, and duplicates do not make that longer; null keys and values
// pass; keys are forgotten. Method: times at the bounds, a restart, and a record that is tried again.
func TestDeduplicate(t *testing.T) {
	failures := 1
	r := newRig(t, func(b *topology.Builder) {
		balking(&failures, "balk", topology.From(b, lefts).Deduplicate(10*ms, seenIDs)).To(pairsOut)
	}, 1)
	send(r, lefts, 100, "k", "a")
	send(r, lefts, 90, "k", "b")
	r.want(rowsInHex(r, "seen")+" "+rowsInHex(r, "seen-expiry"), "6b=00000000000000640000000000000002 0100000000000000646b=0000000000000064")
	r.restart(false)
	send(r, lefts, 110, "k", "c")
	tombstone(r, lefts, 110, "k")
	r.raw(lefts.Name, record.Record{TimestampMs: 110, Value: []byte("d")})
	r.raw(lefts.Name, record.Record{TimestampMs: 110, Value: []byte("d")})
	send(r, lefts, 111, "k", "balk")
	r.want(got(r, pairsOut), "k=a@100 k=null@110 null=d@110 null=d@110 k=balk@111")
	send(r, lefts, 131, "other", "e")
	send(r, lefts, 121, "k", "f")
	r.want(got(r, pairsOut), "other=e@131")
	passTime(r, 132)
	r.want(fmt.Sprint(r.rows("seen"), r.rows("seen-expiry"), r.retries, r.skipped), "1 1 1 map[deduplicate-1: duplicate:3]")
}

// Goal: a late record that is not known to be a duplicate is counted, and passes unless somebody takes it. Method: the same
// records with and without LateTo.
func TestDeduplicateLate(t *testing.T) {
	for _, taken := range []bool{false, true} {
		r := newRig(t, func(b *topology.Builder) {
			if late := topology.From(b, lefts); taken {
				late.Deduplicate(10*ms, seenIDs, topology.LateTo(&late)).To(pairsOut)
				late.To(lateLefts)
			} else {
				late.Deduplicate(10*ms, seenIDs).To(pairsOut)
			}
		}, 1)
		send(r, lefts, 100, "k", "a")
		send(r, lefts, 120, "j", "b")
		send(r, lefts, 100, "k", "known")
		send(r, lefts, 109, "i", "c")
		send(r, lefts, 109, "i", "d")
		want := map[bool]string{false: "k=a@100 j=b@120 i=c@109 i=d@109|", true: "k=a@100 j=b@120|i=c@109 i=d@109"}[taken]
		r.want(got(r, pairsOut)+"|"+got(r, lateLefts), want)
		r.want(fmt.Sprint(r.late), "map[deduplicate-1:2]")
	}
}

// Goal: duplicates are found whatever their keys and partitions are, over lost state; records keep key, time and headers,
// and are gathered by their keys again behind. Method: each id under many keys; then records that have none.
func TestDeduplicateBy(t *testing.T) {
	d := drive(t, func(b *topology.Builder) {
		firsts := topology.DeduplicateBy(topology.From(b, lefts), beforeDot, time.Hour, seenIDs)
		firsts.To(pairsOut)
		firsts.GroupByKey().Count(sumStore)
	}, tt.Partitions(4))
	var want pairs
	for i := range 24 {
		key, value := fmt.Sprint(i/6), fmt.Sprint(i%6, ".")
		if tt.Send(d, lefts, key, value); i < 6 {
			want = append(want, tt.P(key, value))
		}
		if d.Advance(time.Second); i == 12 {
			d.LoseState()
		}
	}
	tt.Expect(d, pairsOut, want...)
	n, _ := tt.Store(d, seenIDs, "5")
	if counts := tt.StoreAll(d, sumStore); fmt.Sprint(counts) != "[{0 6 false false}]" || n != 4 {
		t.Errorf("counts %v, and the last id was seen %d times", counts, n)
	}
	meta := topology.Meta{Time: d.Now(), Headers: []record.Header{{Key: "h", Value: []byte("v")}}}
	for _, r := range []texts{
		{Key: "k", Value: "no id"}, {Key: "k", Value: "no id"}, {Key: "k", NullValue: true}, {NullKey: true, Value: "7."}, {},
	} {
		r.Meta = meta
		tt.SendRecord(d, lefts, r)
		got := tt.Read(d, pairsOut)
		for i, g := range got {
			got[i].Meta = topology.Meta{Time: g.Time.UTC(), Headers: g.Headers}
		}
		if fmt.Sprint(got) != fmt.Sprint([]texts{r}) {
			t.Errorf("%v became %v", r, got)
		}
	}
}

// Goal: with SameKey there is no repartition topic, and a key keeps its order. Method: ids of one key.
func TestDeduplicateSameKey(t *testing.T) {
	r := newRig(t, func(b *topology.Builder) {
		topology.DeduplicateBy(topology.From(b, lefts), beforeDot, time.Hour, seenIDs, topology.SameKey()).To(pairsOut)
	}, 3)
	for i, v := range []string{"a.", "b.", "a.again", "none", "none"} {
		send(r, lefts, int64(i), "k", v)
	}
	r.want(fmt.Sprint(got(r, pairsOut), " ", len(r.graph.Repartitions)), "k=a.@0 k=b.@1 k=none@3 k=none@4 0")
}
