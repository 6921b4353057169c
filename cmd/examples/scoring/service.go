package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/millstream-io/millstream/topology"
)

// latency is the service's latency.
const latency = 20 * time.Millisecond

// service serves a model over HTTP, on the loopback address. A request is a Payment, and the response a number.
type service struct{ *httptest.Server }

func serve(m model) service {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var p Payment
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&p); err != nil || p.Euros < 0 || p.Km < 0 {
			http.Error(w, "that is no payment", http.StatusBadRequest)
			return
		}
		time.Sleep(latency)
		_ = json.NewEncoder(w).Encode(m.risk(features(p))) // the client notices a failure
	}))
	// By default Go keeps only two idle connections per host, and would open a new one for nearly every call.
	s.Client().Transport.(*http.Transport).MaxIdleConnsPerHost = partitions * atOnce
	return service{s}
}

// risk calls the service. A rejected request is not retried; all other errors may be transient.
func (s service) risk(ctx context.Context, p Payment) (risk float64, err error) {
	body, err := json.Marshal(p)
	if err != nil {
		return 0, topology.Permanent(err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL, bytes.NewReader(body))
	if err != nil {
		return 0, topology.Permanent(err)
	}
	resp, err := s.Client().Do(req)
	if err != nil {
		return 0, err
	}
	switch resp.StatusCode {
	case http.StatusOK:
		err = json.NewDecoder(resp.Body).Decode(&risk)
	case http.StatusBadRequest:
		err = topology.Permanent(fmt.Errorf("the model rejects payment %d", p.Number))
	default:
		err = fmt.Errorf("the model responds with %s", resp.Status)
	}
	return risk, errors.Join(err, resp.Body.Close())
}
