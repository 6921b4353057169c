package observe

import (
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/observe/series"
)

// actorsMeter counts what the actor runtime does.
type actorsMeter struct {
	kinds   *series.Bounded[string, kindMeter]
	waiting prometheus.Gauge
}

// kindMeter is one kind of actors.
type kindMeter struct {
	received, restarts, timeouts prometheus.Counter
	kind                         string
	dropped                      [4]prometheus.Counter // by actors.Drop
}

// Actors is the observer of the member's actor runtime.
func (m *Metrics) Actors() actors.Observer {
	a := m.actors
	return actors.Observer{
		Received: a.received, Dropped: a.dropped, Restarted: a.restarted, TimedOut: a.timedOut, PoolWaiting: a.poolWaiting,
	}
}

// KindTotals is what all actors of a kind have done since the member started.
type KindTotals struct{ Received, Restarts int64 }

// ActorTotals tells of every kind that has had an actor.
func (m *Metrics) ActorTotals() map[string]KindTotals {
	total := func(c prometheus.Counter) int64 {
		var is dto.Metric
		_ = c.Write(&is) // a counter cannot fail
		return int64(is.GetCounter().GetValue())
	}
	all := map[string]KindTotals{}
	for _, k := range m.actors.kinds.All() {
		all[k.kind] = KindTotals{total(k.received), total(k.restarts)}
	}
	return all
}

func newActorsMeter(r *prometheus.Registry) *actorsMeter {
	received := counters(r, "millstream_actors_received_messages_total", "Messages handed to actors.", "kind")
	restarts := counters(r, "millstream_actors_restarts_total",
		"Restarts of actors after a crash.", "kind")
	timeouts := counters(r, "millstream_actors_ask_timeouts_total",
		"Requests between actors that reached their deadline.", "kind")
	dropped := counters(r, "millstream_actors_dropped_messages_total",
		"Messages that reached nobody: absent, queued, stale or late.", "kind", "reason")
	return &actorsMeter{
		waiting: gauge(r, "millstream_actors_waiting_jobs", "Blocking jobs of actors that wait for a worker."),
		kinds: series.NewBounded(maxKinds, func(kind string, other bool) *kindMeter {
			if other {
				kind = otherValue
			}
			k := &kindMeter{
				kind: kind, received: received.WithLabelValues(kind), restarts: restarts.WithLabelValues(kind),
				timeouts: timeouts.WithLabelValues(kind),
			}
			for why := range k.dropped {
				k.dropped[why] = dropped.WithLabelValues(kind, actors.Drop(why).String())
			}
			return k
		}),
	}
}

func (a *actorsMeter) received(kind string) { a.kinds.Of(kind).received.Inc() }

func (a *actorsMeter) dropped(kind string, why actors.Drop, n int) {
	a.kinds.Of(kind).dropped[why].Add(float64(n))
}

func (a *actorsMeter) restarted(kind string) { a.kinds.Of(kind).restarts.Inc() }

func (a *actorsMeter) timedOut(kind string) { a.kinds.Of(kind).timeouts.Inc() }

func (a *actorsMeter) poolWaiting(jobs int) { a.waiting.Set(float64(jobs)) }
