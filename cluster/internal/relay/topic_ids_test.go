package relay

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
)

// Goal: no request by name is served from an earlier topic of that name. Method: the leader learns of the new one after a second.
func TestLaggingLeaderServesNoEarlierTopic(t *testing.T) {
	for name, request := range map[string]func(*Relay, time.Time, func(error)){
		"produce": func(r *Relay, by time.Time, done func(error)) {
			r.Produce(broker.Produce{Topic: "t", Frame: make([]byte, broker.FrameRoom+1), Deadline: by}, func(a broker.Produced) { done(a.Err) })
		},
		"fetch": func(r *Relay, by time.Time, done func(error)) {
			r.Fetch(broker.Fetch{Partitions: []broker.FetchPartition{{Topic: "t"}}, MaxBytes: 100, Deadline: by},
				func(a broker.Fetched) { done(a.Partitions[0].Err) })
		},
		"delete": func(r *Relay, by time.Time, done func(error)) { // for the sake of clients that go straight to the leader
			r.DeleteTopics(broker.Who{}, []broker.TopicRef{{Name: "t"}}, by, func(a []broker.DeletedTopic) { done(a[0].Err) })
		},
		"list offsets": func(r *Relay, by time.Time, done func(error)) {
			r.ListOffsets(broker.Who{}, []broker.OffsetQuery{{Topic: "t"}}, by, func(a []broker.OffsetAnswer) { done(a[0].Err) })
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, Options{}, on(2))
			leader, result := w.members[2].fake, make(chan error, 1)
			leader.serve(0, "a record")
			leader.lags.Store(true)
			defer time.AfterFunc(time.Second, func() { leader.lags.Store(false) }).Stop()
			request(w.members[1].Relay, time.Now().Add(10*time.Second), func(err error) { result <- err })
			if err := <-result; err != nil || leader.lags.Load() {
				t.Errorf("%s: %v; the leader still lags: %t", name, err, leader.lags.Load())
			}
		})
	}
}

// Goal: an atomic batch is still one after it has got its topic's id. Method: the type of the message, which chooses its encoding.
func TestRoutedBatchStaysCoupled(t *testing.T) {
	if q, ok := (publishCoupled{}).on(route{}).(publishCoupled); !ok {
		t.Errorf("it is no %T any more", q)
	}
}
