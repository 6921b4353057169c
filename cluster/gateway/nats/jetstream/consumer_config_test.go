package jetstream

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/queue"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
)

// ordersTopic is a stream "orders" of the subjects "orders.*".
func ordersTopic() broker.Topic {
	return broker.Topic{
		Name: "orders", Partitions: make([]placement.Partition, 1),
		Config: &config.Topic{Stream: &config.Stream{Subjects: []string{"orders.*"}, Prefix: "orders."}},
	}
}

// checkedConsumer reads settings as CONSUMER.CREATE does.
func checkedConsumer(body []byte) (*js.ConsumerConfig, error) {
	c, st := &js.ConsumerConfig{Name: "c"}, newView(ordersTopic())
	if err := json.Unmarshal(body, c); err != nil {
		return nil, err
	}
	consumerDefaults(c, st.client.ConsumerLimits)
	return c, checkConsumer(c, st)
}

// Goal: what queues have stored of their consumers stays readable. Method: the text of a release, with every field.
func TestStoredConsumerSettings(t *testing.T) {
	const stored = `{"ephemeral":true,"description":"<d>","metadata":{"k":"v"},"num_replicas":1,"mem_storage":true,"sample_freq":"5%",` +
		`"headers_only":true,"replay_original":true,"filter_list":true,"ack_wait":2,"max_ack_pending":3,"max_batch":4,"max_expires":5,` +
		`"max_bytes":6,"deliver_subject":"to","deliver_group":"g","idle_heartbeat":1000000000,"flow_control":true,"rate_limit_bps":7}`
	s := settingsOf([]byte(stored))
	if got := string(s.encode()); got != stored {
		t.Errorf("read and written again:\n%s", got)
	}
	if plain, _ := checkedConsumer([]byte(`{"durable_name":"c"}`)); !queueConfig(plain).Equal(queue.Config{}) {
		t.Errorf("a plain durable consumer is not the queue that other doors make: %+v", queueConfig(plain))
	}
}

// Goal: settings are rejected with JetStream's numbers. Method: a table.
func TestConsumerRefusals(t *testing.T) {
	for body, want := range map[string]int{
		`{"name":"a b"}`:                                       10052,
		`{"num_replicas":2}`:                                   10126,
		`{"ack_policy":"flow_control"}`:                        10218,
		`{"max_deliver":1,"backoff":[1,2]}`:                    10116,
		`{"deliver_subject":"to.*"}`:                           10079,
		`{"deliver_subject":"$JS.API.INFO"}`:                   10112,
		`{"deliver_subject":"orders.new"}`:                     10081,
		`{"deliver_subject":"to","flow_control":true}`:         10108,
		`{"rate_limit_bps":1}`:                                 10086,
		`{"filter_subjects":["orders.*","orders.a"]}`:          10138,
		`{"opt_start_seq":3}`:                                  10094,
		`{"deliver_policy":"last_per_subject"}`:                10094,
		`{"priority_policy":"overflow"}`:                       10159,
		`{"metadata":{"millstream.dead_letters":"orders"}}`:    10012,
		`{"filter_subject":"orders.a","filter_subjects":[""]}`: 10136,
	} {
		var refusal *apiError
		if _, err := checkedConsumer([]byte(body)); !errors.As(err, &refusal) || refusal.ErrCode != want {
			t.Errorf("%s: %+v, want %d", body, err, want)
		}
	}
}

// Goal: no body of a pull, an acknowledgement or a consumer does harm, and settings that are taken come back as a client can send them
// again without changing anything. Method: the same bytes are read as each of them, and as what a queue has stored.
func FuzzConsumerBodies(f *testing.F) {
	for _, seed := range []string{
		`{"batch":5,"expires":1000000000,"idle_heartbeat":1,"max_bytes":-1,"no_wait":true}`, "-3", `-NAK {"delay": 5}`, "-NAK 1m", "+TERM why",
		`{"durable_name":"c","filter_subjects":["orders.a"],"backoff":[5,6],"max_deliver":2,"metadata":{"millstream.dead_letters":"d"}}`,
		`{"ack_policy":"none","ack_wait":7,"deliver_subject":"to","deliver_policy":"by_start_time","opt_start_time":"0001-01-01T00:00:00Z"}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if w, err := parsePull(body, time.Unix(1e9, 0)); err == nil &&
			(w.left < 1 || w.bytesLeft < 0 || w.heartbeat != 0 && (w.heartbeat < minHeartbeat || w.expires.IsZero())) {
			t.Errorf("the pull is %+v", w)
		}
		if s, _ := settlementOf(body); s.Delay < 0 || len(s.Reason) > queue.MaxReasonBytes || s.Outcome == queue.Unsent {
			t.Errorf("the settlement is %+v", s)
		}
		if s := settingsOf(body); s.Heartbeat != 0 && s.Heartbeat < minHeartbeat {
			t.Errorf("the stored settings are %+v", s)
		}
		c, err := checkedConsumer(body)
		if err != nil || c.Durable != "" && c.Durable != c.Name {
			return
		}
		q := queueConfig(c).WithDefaults()
		told := consumerOf(newView(ordersTopic()), &queue.Description{Name: c.Name, Config: q}).config()
		again := told
		consumerDefaults(&again, js.StreamConsumerLimits{})
		if !queueConfig(&again).Equal(q) || !reflect.DeepEqual(again, told) {
			t.Errorf("%+v comes back as %+v", c, told)
		}
	})
}
