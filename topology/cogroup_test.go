package topology_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
)

var remarks = topology.NewTopic("remarks", serde.String, serde.String)

func addPaid(_ string, v, sum int64) int64   { return sum + v }
func addRemark(_, v string, sum int64) int64 { return sum + 100*int64(len(v)) }
func noneSoFar() int64                       { return 0 }

// Goal: streams of different types go into one store, those with new keys by way of topics of their own; nulls are skipped;
// a record that is tried again counts once. Method: three parts on three partitions.
func TestCogroup(t *testing.T) {
	failures := 1
	r := newRig(t, func(b *topology.Builder) {
		byText := topology.GroupBy(topology.From(b, remarks), serde.String, func(_, v string) string { return v })
		byAmount := topology.GroupBy(topology.From(b, payments), serde.String, func(_ string, v int64) string { return fmt.Sprint(v) })
		topology.Cogroup(noneSoFar, topology.Adding(topology.From(b, payments).GroupByKey(), addPaid), topology.Adding(byText, addRemark),
			topology.TryAdding(byAmount, func(_ context.Context, r topology.Record[string, int64], sum int64) (int64, error) {
				if failures--; failures >= 0 {
					return 0, errors.New("not now")
				}
				return sum - r.Value, nil
			})).Aggregate(sumStore, topology.OnError(topology.RetryAfter(time.Second).Always)).ToStream().To(released)
	}, 3)
	send(r, payments, 2, "k", 7)
	send(r, remarks, 1, "x", "k")
	send(r, remarks, 3, "y", "7")
	tombstone(r, payments, 4, "k")
	r.want(got(r, released), "k=7@2 7=-7@2 k=107@2 7=93@3")
	r.want(fmt.Sprint(len(r.graph.Stores), r.retries, r.skipped), "1 1 map[aggregate-9: null value:2]")
	r.want(r.graph.Repartitions[0].Topic+" "+r.graph.Repartitions[1].Topic, "app-sum-2-repartition app-sum-3-repartition")
}

// Goal: windows and sessions take the records of all parts, and each part gets its own late ones. Method: a remark that joins
// two sessions of payments, and an old record on each side.
func TestCogroupInWindows(t *testing.T) {
	lateRemarks := topology.NewTopic("late-remarks", serde.String, serde.String)
	r := newRig(t, func(b *topology.Builder) {
		var paid topology.Stream[string, int64]
		var remarked topology.Stream[string, string]
		pays := topology.Adding(topology.From(b, payments).GroupByKey(), addPaid)
		says := topology.Adding(topology.From(b, remarks).GroupByKey(), addRemark)
		topology.CogroupWindowed(topology.Cogroup(noneSoFar, pays.LateInto(&paid), says), topology.Tumbling(10*ms).Grace(10*ms), perKey,
			topology.EmitFinal()).ToStream().To(windowed)
		topology.CogroupSessions(topology.Cogroup(noneSoFar, pays, says.LateInto(&remarked)), topology.Sessions(5*ms).Grace(10*ms),
			addPaid, perSession).Suppress("held", topology.UntilWindowsClose()).ToStream().To(sessionsOut)
		paid.To(lateOnes)
		remarked.To(lateRemarks)
	}, 1)
	sendAt(r, "k", 1, 11)
	send(r, remarks, 6, "k", "a")
	tick(r, 50)
	sendAt(r, "k", 2)
	send(r, remarks, 3, "k", "b")
	r.want(got(r, windowed)+" "+got(r, sessionsOut), "k[0,10)=101@6 k[10,20)=1@11 k[1,11]=102@11")
	r.want(got(r, lateOnes)+" "+got(r, lateRemarks), "k=1@2 k=b@3")
}

// Goal: parts whose keys would not meet are rejected. Method: topics with different numbers of partitions, and keys that are
// written in different ways.
func TestCogroupIsCoPartitioned(t *testing.T) {
	with := func(other topology.Topic[string, string]) func(b *topology.Builder) {
		return func(b *topology.Builder) {
			topology.Cogroup(noneSoFar, topology.Adding(topology.From(b, payments).GroupByKey(), addPaid),
				topology.Adding(topology.From(b, other).GroupByKey(), addRemark)).Aggregate(sumStore)
		}
	}
	_, err := plan.Partitions(built(t, with(remarks)).Graph(), func(topic string) int { return len(topic) })
	if err == nil || !strings.Contains(err.Error(), "payments") || !strings.Contains(err.Error(), "remarks") {
		t.Errorf("8 and 7 partitions: %v", err)
	}
	b := topology.NewBuilder("app")
	with(topology.NewTopic("remarks", serde.JSON[string](), serde.String))(b)
	if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), "joins keys of") {
		t.Errorf("keys as text and as JSON: %v", err)
	}
}
