//go:build node || integration

package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/access"
)

// markerPort allows everything but the topic "hidden", and records abort markers.
type markerPort struct {
	broker.Port
	marks []broker.Mark
}

func (*markerPort) Authorize(broker.Who, access.Operation, access.Resource) error { return nil }

func (*markerPort) Operations(_ broker.Who, r access.Resource) access.Operations {
	if r.Name == "hidden" {
		return 0
	}
	return r.Kind.Operations()
}

func (p *markerPort) AbortInPartition(m broker.Mark, done func(error)) {
	p.marks = append(p.marks, m)
	done(nil)
}

// Goal: a hanging transaction is aborted as it was listed, and only in a readable topic. Method: a fake port, because a node lets no
// client leave one.
func TestAdminHangingTransactions(t *testing.T) {
	port, mux := &markerPort{}, http.NewServeMux()
	r := &routes{Options: Options{Now: time.Now, Admin: Admin{Hanging: func(context.Context) ([]client.OpenTransaction, error) {
		return mapped([]string{"hidden", "t"}, func(topic string) client.OpenTransaction {
			return client.OpenTransaction{TopicPartition: client.TopicPartition{Topic: topic, Partition: 2}, Producer: 7, Epoch: 3, First: 5}
		}), nil
	}}}}
	r.mountAdmin(router.New(mux, router.Options{Gate: router.Anonymous(false), Port: func() broker.Port { return port }}))
	send := func(method, path, body string) string {
		response := httptest.NewRecorder()
		mux.ServeHTTP(response, httptest.NewRequest(method, "/api/v1/hanging-transactions"+path, strings.NewReader(body)))
		return response.Body.String()
	}
	const item = `{"topic":"t","partition":2,"producer":7,"epoch":3,"first_offset":5,"last_write_ms":0}`
	if got := send("GET", "", ""); !strings.Contains(got, "["+item+"]") {
		t.Errorf("the list is %s", got)
	}
	for _, body := range []string{strings.Replace(item, `"t"`, `"hidden"`, 1), strings.Replace(item, "5", "4", 1), item} {
		send("POST", "/abort", body)
	}
	if m := port.marks; len(m) != 1 || m[0].Topic != "t" || m[0].Partition != 2 || m[0].Marker.Producer != 7 || m[0].Marker.Epoch != 3 {
		t.Errorf("the markers are %+v", m)
	}
}
