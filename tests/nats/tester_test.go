//go:build integration

package nats

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"
)

// tester is the service that nats.go's tests ask for servers. It starts real nodes, and really stops them.
type tester struct {
	t *testing.T

	mu        sync.Mutex
	instances []*nodes
}

// order is all that the tests' requests say.
type order struct {
	Servers   int               `json:"servers"`
	JetStream bool              `json:"jetstream"`
	Snippets  map[string]string `json:"snippets"`
	Instance  string            `json:"instance_id"`
	Name      string            `json:"name"`
}

type server struct {
	Name    string `json:"name"`
	Port    uint16 `json:"port"`
	Running bool   `json:"running"`
}

// serveTester answers under a node's plain subjects until the test ends.
func serveTester(t *testing.T, address string) *tester {
	s := &tester{t: t}
	nc, err := nats.Connect(address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	if _, err := nc.Subscribe("tester.>", s.answer); err != nil {
		t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *tester) answer(m *nats.Msg) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var o order
	var answer any
	err := json.Unmarshal(m.Data, &o)
	if err == nil {
		answer, err = s.do(m.Subject, o)
	}
	reply := nats.NewMsg(m.Reply)
	if err != nil {
		reply.Header.Set("Nats-Service-Error", strconv.Quote(err.Error()))
	}
	reply.Data, _ = json.Marshal(answer)
	_ = m.RespondMsg(reply) // a test that gets no response fails
}

func (s *tester) do(subject string, o order) (any, error) {
	if subject == "tester.create.server" || subject == "tester.create.cluster" {
		return s.create(o)
	}
	id, err := strconv.Atoi(o.Instance)
	if err != nil || id < 0 || id >= len(s.instances) {
		return nil, fmt.Errorf("%s: there is no instance %q", subject, o.Instance)
	}
	m := s.instances[id]
	i, _ := strconv.Atoi(o.Name)
	switch subject {
	case "tester.stop.server":
		m.servers[i].Stop()
		return map[string]bool{"shutdown": true}, nil
	case "tester.start.server":
		return map[string]bool{"started": true}, m.start(i)
	case "tester.destroy":
		for i, server := range m.servers {
			server.Kill()
			err = errors.Join(err, os.RemoveAll(m.dirs[i]))
		}
		return map[string]bool{"destroyed": true}, err
	}
	return nil, fmt.Errorf("%s is not served", subject)
}

func (s *tester) create(o order) (any, error) {
	n := max(o.Servers, *suiteNodes)
	if !o.JetStream || len(o.Snippets) > 0 || n != 1 && n != 3 {
		return nil, errors.New("a node is not configured as a nats-server is")
	}
	m := newNodes(s.t, n)
	if err := m.found(); err != nil {
		return nil, err
	}
	var servers []server
	for i, address := range m.addresses {
		servers = append(servers, server{strconv.Itoa(i), netip.MustParseAddrPort(address).Port(), true})
	}
	s.instances = append(s.instances, m)
	return map[string]any{"id": strconv.Itoa(len(s.instances) - 1), "servers": servers}, nil
}

// logs is what the nodes of the newest instance have logged.
func (s *tester) logs() (all string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.instances[max(0, len(s.instances)-1):] {
		for _, server := range m.servers {
			all += server.Log() + "\n"
		}
	}
	return all
}
