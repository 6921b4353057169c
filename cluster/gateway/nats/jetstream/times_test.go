//go:build node || integration

package jetstream_test

import (
	"strings"
	"testing"

	js "github.com/nats-io/nats.go/jetstream"
)

// Goal: no consumer gets a time with which it could not be described. Method: one that is in the year 10000 only in UTC.
func TestTimesBeyondJSON(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	s := m.create(js.StreamConfig{Name: "S"})
	c, err := s.CreateConsumer(m.ctx, js.ConsumerConfig{Durable: "c"})
	succeed(t, err)
	const late = `"9999-12-31T23:59:59-05:00"`
	for subject, body := range map[string]string{
		"PAUSE.S.c":  `{"pause_until":` + late + `}`,
		"CREATE.S.d": `{"stream_name":"S","config":{"durable_name":"d","pause_until":` + late + `}}`,
		"CREATE.S.e": `{"stream_name":"S","config":{"durable_name":"e","deliver_policy":"by_start_time","opt_start_time":` + late + `}}`,
	} {
		if err := errorIn(t, m.ask("$JS.API.CONSUMER."+subject, body)); err == nil || !strings.Contains(err.Error(), "year 10000") {
			t.Errorf("%s: %v", subject, err)
		}
	}
	_, err = c.Info(m.ctx)
	succeed(t, err)
}
