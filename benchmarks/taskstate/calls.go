package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

const (
	callsAtOnce = "slow calls/Async(64)"
	callsInTurn = "slow calls/one at a time"

	atOnce      = 64
	callKeys    = 500
	serviceTime = 20 * time.Millisecond
)

// slowCalls makes one task call an HTTP service for each record: by Async, and by TryMapValues with fewer records, so that both
// take about as long. The time is from the first call until the last result can be read.
func (c settings) slowCalls(dir string, out *measure.Results, n int) error {
	m, err := startMember(dir)
	if err != nil {
		return err
	}
	for i := 0; i < 2 && err == nil; i++ {
		var figures map[string]float64
		name, records := callsAtOnce, c.calls
		if (i+n)%2 == 1 { // alternate the order
			name, records = callsInTurn, c.calls/atOnce
		}
		if figures, err = m.callOnce(fmt.Sprint("calls-", i), records, name == callsAtOnce); err == nil {
			out.Add(name, n, figures)
		}
	}
	return errors.Join(err, m.Close())
}

func (m member) callOnce(name string, records int, async bool) (figures map[string]float64, err error) {
	in, results := topology.NewTopic(name+"-in", serde.String, serde.String), topology.NewTopic(name+"-out", serde.String, serde.String)
	if err := m.create(1, in.Name, results.Name); err != nil {
		return nil, err
	}
	rng, sent := rand.New(rand.NewPCG(1, 2)), map[int]int{}
	err = m.produce(records, func(int) client.Record {
		key := rng.IntN(callKeys)
		sent[key]++
		return client.Record{Topic: in.Name, Key: fmt.Append(nil, key), Value: fmt.Append(nil, sent[key])}
	})
	if err != nil {
		return nil, err
	}
	s := newSlowService()
	defer s.server.Close()
	b := topology.NewBuilder(name)
	if async {
		topology.Async(topology.From(b, in), "service", atOnce, s.ask).To(results)
	} else {
		topology.TryMapValues(topology.From(b, in), s.ask).To(results)
	}
	a, err := m.run(b)
	if err != nil {
		return nil, err
	}
	err = a.await(func() (bool, error) {
		n, err := m.ends(results.Name)
		return int(n) >= records, err
	})
	if err == nil {
		figures, err = s.figures(records)
	}
	if err = errors.Join(err, a.stop()); err != nil {
		return nil, err
	}
	return figures, m.checkResults(results.Name, records)
}

// checkResults reads a topic, in which each key has to count from 1 on.
func (m member) checkResults(topic string, records int) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	k, order := m.Client().Consumer(), keyOrder{}
	defer k.Close()
	err := k.Assign(ctx, topic, client.FromEarliest())
	for err == nil && records > 0 {
		var got []client.Record
		got, err = k.Poll(ctx)
		for _, r := range got {
			err, records = errors.Join(err, order.next(string(r.Key), string(r.Value))), records-1
		}
	}
	return err
}

// keyOrder is the last number of each key.
type keyOrder map[string]int

func (o keyOrder) next(key, number string) error {
	if want := strconv.Itoa(o[key] + 1); number != want {
		return fmt.Errorf("INVALID: key %s has number %s where %s is due", key, number, want)
	}
	o[key]++
	return nil
}

// slowService responds to each request with its number, after serviceTime. It checks that a request for a key arrives only after
// the previous one got its response.
type slowService struct {
	server *httptest.Server
	spent  atomic.Int64 // nanoseconds in calls, as the callers see them

	mu       sync.Mutex
	answered keyOrder
	watch    watch // from the first request on
	err      error
}

func newSlowService() *slowService {
	s := &slowService{answered: keyOrder{}}
	s.server = httptest.NewServer(s)
	s.server.Client().Transport.(*http.Transport).MaxIdleConnsPerHost = atOnce
	return s
}

// ServeHTTP implements http.Handler.
func (s *slowService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key, number := r.FormValue("key"), r.FormValue("number")
	s.mu.Lock()
	if s.watch.begin.IsZero() {
		s.watch, s.err = startWatch()
	}
	if err := (keyOrder{key: s.answered[key]}).next(key, number); s.err == nil {
		s.err = err
	}
	s.mu.Unlock()
	time.Sleep(serviceTime)
	s.mu.Lock()
	s.answered[key]++
	s.mu.Unlock()
	_, _ = io.WriteString(w, number) // the caller sees the error
}

func (s *slowService) ask(ctx context.Context, r topology.Record[string, string]) (string, error) {
	defer func(begin time.Time) { s.spent.Add(int64(time.Since(begin))) }(time.Now())
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.server.URL+"?key="+r.Key+"&number="+r.Value, nil)
	if err != nil {
		return "", err
	}
	resp, err := s.server.Client().Do(req)
	if err != nil {
		return "", err
	}
	answer, err := io.ReadAll(resp.Body)
	return string(answer), errors.Join(err, resp.Body.Close())
}

func (s *slowService) figures(records int) (map[string]float64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return nil, s.err
	}
	figures, err := s.watch.figures(records, "call")
	figures["call_ms"] = ms(time.Duration(s.spent.Load())) / float64(records)
	figures["calls_at_once"] = figures["calls_per_s"] * figures["call_ms"] / 1000
	return figures, err
}
