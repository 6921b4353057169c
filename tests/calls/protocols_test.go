//go:build node || integration

package calls

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/topology/actor/call"
)

const patience = time.Minute

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func nodeConfig() cluster.Config {
	const free = "127.0.0.1:0"
	return cluster.Config{Kafka: free, GRPC: free, HTTP: free, NATS: free}
}

func startNode(t *testing.T) *cluster.Member {
	return clustertest.Start(t, nodeConfig())
}

// protocol is a client of one protocol and one node.
type protocol struct {
	name string
	call.Caller
}

func protocolsOf(t *testing.T, m *cluster.Member) []protocol {
	client, err := remote.Dial(t.Context(), m.GRPCAddr())
	check(t, err)
	t.Cleanup(func() { check(t, client.Close()) })
	base := "http://" + m.HTTPAddr()
	return []protocol{
		{"embedded", m}, {"grpc", client},
		{"http", textCaller{Caller: m, exchange: overHTTP(routertest.Client(t, base, nil), base)}},
		{"nats", textCaller{Caller: m, exchange: overNATS(dialNATS(t, m))}},
	}
}

func dialNATS(t *testing.T, m *cluster.Member) *nats.Conn {
	conn, err := nats.Connect(m.NATSAddr(), nats.Timeout(patience))
	check(t, err)
	t.Cleanup(conn.Close)
	return conn
}

func request(app, id, message, requestID string) call.Request {
	return call.Request{To: call.Address{App: app, Type: counter.Type.Name, ID: id}, Message: []byte(message), RequestID: requestID}
}

// exchange makes one request as the manual describes it. The verb is call, send, state or types.
type exchange func(verb string, r call.Request, timeout time.Duration) ([]byte, error)

func overHTTP(client *http.Client, base string) exchange {
	return func(verb string, r call.Request, timeout time.Duration) ([]byte, error) {
		segment, query := url.PathEscape(r.To.ID), url.Values{"timeout": {timeout.String()}}
		if strings.Trim(r.To.ID, "./") == "" {
			segment, query["id"] = "-", []string{r.To.ID}
		}
		method, path := http.MethodGet, "/"+r.To.App+"/"+r.To.Type+"/"+segment
		if verb == "types" {
			path, query["app"] = "", []string{r.To.App}
		} else if verb != "state" {
			method, path = http.MethodPost, path+"/"+verb
		}
		if r.Method != "" {
			path += "/" + r.Method
		}
		q, err := http.NewRequest(method, base+"/api/v1/virtual-actors"+path+"?"+query.Encode(), bytes.NewReader(r.Message))
		if err != nil {
			return nil, err
		}
		q.Header.Set("Idempotency-Key", r.RequestID)
		response, err := client.Do(q)
		if err != nil {
			return nil, err
		}
		defer func() { _ = response.Body.Close() }()
		body, err := io.ReadAll(response.Body)
		if response.StatusCode >= 300 {
			return nil, errorOf(fmt.Sprint(response.StatusCode), body)
		}
		return body, err
	}
}

func overNATS(conn *nats.Conn) exchange {
	token := func(name string) string { return "." + strings.ReplaceAll(url.PathEscape(name), ".", "%2E") }
	return func(verb string, r call.Request, timeout time.Duration) ([]byte, error) {
		m := nats.NewMsg("$ACTOR." + strings.ToUpper(verb) + token(r.To.App))
		if verb != "types" {
			m.Subject += token(strings.TrimSuffix(r.To.Type+":"+r.Method, ":")) + token(r.To.ID)
		}
		m.Data, m.Header = r.Message, nats.Header{nats.MsgIdHdr: {r.RequestID}, "Millstream-Timeout": {timeout.String()}}
		response, err := conn.RequestMsg(m, timeout+patience)
		if err != nil {
			return nil, err
		}
		if response.Header.Get(micro.ErrorHeader) != "" {
			return nil, errorOf(response.Header.Get(micro.ErrorCodeHeader), response.Data)
		}
		return response.Data, nil
	}
}

func errorOf(status string, body []byte) error {
	var parsed struct {
		Error struct{ Code, Message, Hint string }
	}
	err := json.Unmarshal(body, &parsed)
	code, _ := fault.CodeOfReason(parsed.Error.Code)
	if err != nil || fmt.Sprint(code.HTTP()) != status {
		return fmt.Errorf("status %s with the body %s", status, body)
	}
	return &fault.Error{Code: code, Message: parsed.Error.Message, Hint: parsed.Error.Hint}
}

// textCaller is a client of HTTP or NATS. It leaves only ListActors to its Caller.
type textCaller struct {
	call.Caller
	exchange exchange
}

func (c textCaller) CallActor(ctx context.Context, r call.Request) ([]byte, error) {
	if deadline, ok := ctx.Deadline(); ok {
		return c.exchange("call", r, max(time.Until(deadline), time.Millisecond))
	}
	return c.exchange("call", r, patience)
}

func (c textCaller) SendToActor(_ context.Context, r call.Request) error {
	_, err := c.exchange("send", r, patience)
	return err
}

func (c textCaller) ActorState(_ context.Context, a call.Address) (call.Snapshot, error) {
	var parsed call.SnapshotJSON
	body, err := c.exchange("state", call.Request{To: a}, patience)
	if err == nil {
		err = json.Unmarshal(body, &parsed)
	}
	return call.Snapshot{ID: parsed.ID, State: parsed.State, Timers: parsed.Timers}, err
}

func (c textCaller) ActorTypes(_ context.Context, app string) ([]call.Type, error) {
	var parsed struct{ Types []call.Type }
	body, err := c.exchange("types", call.Request{To: call.Address{App: app}}, patience)
	if err == nil {
		err = json.Unmarshal(body, &parsed)
	}
	return parsed.Types, err
}
