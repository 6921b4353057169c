package topology_test

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

var againLater = topology.OnError(topology.RetryAfter(time.Second).Always)

// notYet fails as often as it is told.
func notYet(failures *int) error {
	if *failures == 0 {
		return nil
	}
	*failures--
	return errors.New("not now")
}

// balking is stubborn for texts. It fails at one value.
func balking(failures *int, value string, s topology.Stream[string, string]) topology.Stream[string, string] {
	return topology.TryMapValues(s, func(_ context.Context, r texts) (string, error) {
		if r.Value != value {
			return r.Value, nil
		}
		return r.Value, notYet(failures)
	}, againLater)
}

func glueOuter(l, r topology.Opt[string]) string {
	side := map[bool]string{false: "-"}
	return cmp.Or(side[l.Ok], l.Value) + cmp.Or(side[r.Ok], r.Value)
}

func outerJoined(w topology.JoinWindows) func(*topology.Builder) {
	return func(b *topology.Builder) {
		var lateL, lateR topology.Stream[string, string]
		topology.OuterJoinStream(topology.From(b, lefts), topology.From(b, rights), w, "pairs", glueOuter,
			topology.LateLeft(&lateL), topology.LateRight(&lateR)).To(pairsOut)
		lateL.Merge(lateR).To(lateLefts)
	}
}

// passTime moves stream time on by a record that everybody skips.
func passTime(r *rig, ms int64) { r.raw(lefts.Name, record.Record{TimestampMs: ms}) }

// Goal: records of either side that meet nobody come out once, not before window and grace are over, and in the order of
// their times; those that have met, in either order, never do. Method: times at the bounds, and a restart while they wait.
func TestOuterJoinStream(t *testing.T) {
	r := newRig(t, outerJoined(topology.Within(10*ms).Grace(5*ms)), 1)
	send(r, rights, 100, "a", "1")
	send(r, lefts, 101, "b", "x")
	send(r, rights, 103, "c", "2")
	send(r, rights, 102, "c", "3")
	send(r, lefts, 104, "d", "y")
	send(r, rights, 105, "e", "4")
	send(r, lefts, 106, "f", "z")
	send(r, lefts, 115, "e", "u")
	send(r, rights, 100, "f", "5")
	r.want(got(r, pairsOut), "e=u4@115 f=z5@106")
	r.restart(false)
	passTime(r, 116)
	r.want(got(r, pairsOut), "a=-1@100")
	passTime(r, 200)
	r.want(got(r, pairsOut), "b=x-@101 c=-3@102 c=-2@103 d=y-@104")
	r.restart(false)
	passTime(r, 5000)
	r.want(got(r, pairsOut), "")
	if n := r.rows("pairs-left") + r.rows("pairs-right"); n != 0 {
		t.Errorf("%d rows are left", n)
	}
}

// Goal: each side waits for as long as its own partners can come; records without a key meet nobody at once, those without a
// value are skipped, and late ones are no results. Method: right records that come only after left ones.
func TestOuterJoinSides(t *testing.T) {
	r := newRig(t, outerJoined(topology.Within(0).After(10*ms)), 1)
	send(r, lefts, 100, "a", "x")
	send(r, rights, 101, "b", "1")
	tombstone(r, rights, 102, "a")
	r.raw(rights.Name, record.Record{TimestampMs: 103, Value: []byte("2")})
	send(r, rights, 102, "a", "3")
	r.want(got(r, pairsOut), "b=-1@101 null=-2@103")
	r.want(got(r, lateLefts), "a=3@102")
	passTime(r, 111)
	r.want(got(r, pairsOut), "a=x-@100")
}

// Goal: rows keep their bytes, and an outer join goes on with those of a left one. Method: the stores of one are given to
// the other.
func TestOuterJoinRows(t *testing.T) {
	w := topology.Within(10 * ms)
	old, r := newRig(t, joined(w, true), 1), newRig(t, outerJoined(w), 1)
	send(old, lefts, 1, "a", "x")
	send(old, rights, 2, "b", "1")
	r.order[0].stores = old.order[0].stores
	r.restart(false)
	send(r, rights, 3, "c", "2")
	r.want(rowsInHex(r, "pairs-left"), "00000000000000000161000000000000000100000000=0178 ff00000000000001016100000000=")
	r.want(rowsInHex(r, "pairs-right"), "00000000000000000162000000000000000200000000=0031 "+
		"00000000000000000163000000000000000300000000=0132 ff00000000000003016300000000=")
	send(r, lefts, 4, "b", "y")
	passTime(r, 100)
	r.want(got(r, pairsOut), "b=y1@4 a=x-@1 c=-2@3")
}

// Goal: where giving out fails and is tried again, each record still comes once. Method: the last of three fails twice.
func TestRetryOfOuterJoin(t *testing.T) {
	failures := 2
	r := newRig(t, func(b *topology.Builder) {
		topology.TryOuterJoinStream(topology.From(b, lefts), topology.From(b, rights), topology.Within(10*ms), "pairs",
			func(_ context.Context, l, r topology.Opt[texts]) (string, error) {
				if r.Ok && r.Value.Key == "c" {
					return "c", notYet(&failures)
				}
				return l.Value.Value + r.Value.Value, nil
			}, againLater).To(pairsOut)
	}, 1)
	send(r, rights, 1, "a", "1")
	send(r, lefts, 2, "b", "x")
	send(r, rights, 3, "c", "2")
	passTime(r, 100)
	if r.want(got(r, pairsOut), "a=1@1 b=x@2 c=c@3"); r.retries != 2 {
		t.Errorf("%d retries", r.retries)
	}
}

// Goal: a right record that meets nobody comes out where no record follows. Method: IdleAfter, and lost state in between.
func TestOuterJoinWhenIdle(t *testing.T) {
	d := tt.New(t, built(t, outerJoined(topology.Within(time.Minute)), topology.IdleAfter(time.Second)), tt.Partitions(3))
	tt.Send(d, rights, "a", "1")
	d.Advance(time.Second)
	d.LoseState()
	d.Advance(50 * time.Second)
	tt.ExpectNone(d, pairsOut)
	d.Advance(time.Minute)
	tt.Expect(d, pairsOut, tt.P("a", "-1"))
}
