package connect_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	connectapi "github.com/millstream-io/millstream/cluster/gateway/http/connect"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// echo answers with what it was asked.
type echo struct{ worker.API }

func (echo) Create(_ context.Context, _ broker.Who, c report.Create) (report.Info, error) {
	return report.Info{Name: c.Name, Config: c.Config, Type: string(c.InitialState)}, nil
}

func (echo) Patch(_ context.Context, _ broker.Who, _ string, patch map[string]*string) (report.Info, error) {
	text, err := json.Marshal(patch)
	return report.Info{Name: strings.ReplaceAll(string(text), `"`, "'")}, err
}

func (echo) Delete(_ context.Context, _ broker.Who, name string, keep bool) (report.Deleted, error) {
	if keep {
		return report.Deleted{}, nil
	}
	return report.Deleted{Warnings: []string{name}}, nil
}

func (echo) AlterOffsets(_ context.Context, _ broker.Who, _ string, o report.Offsets) (string, error) {
	return fmt.Sprint(o.Offsets), nil
}

func (echo) Pause(_ context.Context, _ broker.Who, name string) error {
	return map[string]error{
		"late": context.DeadlineExceeded, "odd": errors.New("odd"), "gone": fault.New(fault.ResourceNotFound, "gone"),
	}[name]
}

func (echo) Receive(_ context.Context, _ string, r connect.Request) (int, error) {
	if r.Query["secret"] == nil {
		return 0, fault.New(fault.AuthenticationFailed, "no secret")
	}
	return len(r.Body), nil
}

func connectDoor(api worker.API, refusal error) func(request, body string, header ...string) (string, http.Header) {
	mux := http.NewServeMux()
	x := router.New(mux, router.Options{
		Gate: &router.Gate{Who: func(http.ResponseWriter, *http.Request) (broker.Who, error) { return broker.Who{}, refusal }},
		Port: func() broker.Port {
			if api == nil {
				return nil
			}
			return struct{ broker.Port }{}
		},
	})
	connectapi.Mount(x, connectapi.Options{
		Worker: func() worker.API { return api }, ClusterID: func() string { return "id" }, Healthy: func() bool { return refusal == nil },
		Authenticates: refusal != nil,
	})
	return func(request, body string, header ...string) (string, http.Header) {
		method, path, _ := strings.Cut(request, " ")
		r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
		if header != nil {
			r.Header.Set(header[0], header[1])
		}
		mux.ServeHTTP(w, r)
		return fmt.Sprint(w.Code, " ", w.Body), w.Header()
	}
}

// Goal: bodies and queries reach the engine as Kafka Connect would read them, and wrong ones are rejected with the reason.
// Method: a table, against an engine that tells what it got.
func TestConnectRequests(t *testing.T) {
	ask := connectDoor(echo{}, nil)
	for _, tt := range [][3]string{
		{"POST /connectors/", "\ufeff" + `{"name":" a ","initial_state":"paused","config":{"n": 1.50, "b": true, "z": null, "s": "\u0041"}}`,
			`201 {"name":"a","config":{"b":"true","n":"1.50","s":"A"},"tasks":null,"type":"PAUSED"}`},
		{"POST /connectors", `{"name":"a","config":{"topics":["a"]}}`,
			`400 {"error_code":400,"message":"the body cannot be read: the setting \"top`},
		{"POST /connectors", `{"name":"a","connector.class":"b"}`,
			`400 {"error_code":400,"message":"the body cannot be read: it has no settings`},
		{"POST /connectors", strings.Repeat("[", 1<<20), "400 "},
		{"POST /connectors", strings.Repeat(" ", 9<<20), `413 {"error_code":413,"message":"the body has more than 8388608 bytes; send less`},
		{"PATCH /connectors/a/config", `{"a":null,"b":2}`, `200 {"name":"{'a':null,'b':'2'}"`},
		{"PUT /connectors/a/config", "null", "400 "},
		{"PATCH /connectors/a/offsets", `{"offsets":[{"partition":{},"offset":{"n":9007199254740993}}]}`,
			`200 {"message":"[{map[] map[n:9007199254740993]}]`},
		{"PATCH /connectors/a/offsets", `{"offsets":[]}`, "400 "},
		{"DELETE /connectors/a%2Fb", "", `200 {"warnings":["a/b"]}`},
		{"DELETE /connectors/a?keep=positions", "", "204 "},
		{"DELETE /connectors/a?keep=position", "", "400 "},
		{"GET /connectors/a/tasks/-1/status", "", "404 "},
		{"POST /connector-plugins/a/preview?records=0", "{}", "400 "},
		{"PUT /admin/loggers/a?scope=cluster", `{"level":"INFO"}`, "400 "},
		{"PUT /connectors/a/pause", "", "202 "},
		{"PUT /connectors/gone/pause", "", `404 {"error_code":404,"message":"gone","reason":"RESOURCE_NOT_FOUND"}`},
		{"PUT /connectors/late/pause", "", "504 "},
		{"PUT /connectors/odd/pause", "", "500 "},
		{"GET /", "", `200 {"commit":"millstream","kafka_cluster_id":"id","version":"4.0.0"}`},
		{"GET /health", "", `200 {"message":"the node takes requests","status":"healthy"}`},
	} {
		if got, _ := ask(tt[0], tt[1]); !strings.HasPrefix(got, tt[2]) {
			t.Errorf("%s %.80s\n got %.200s\nwant %s", tt[0], tt[1], got, tt[2])
		}
	}
	if _, h := ask("POST /connectors", `{"name":"a/\r\nb","config":{}}`); h.Get("Location") != "/connectors/a%2F%0D%0Ab" {
		t.Errorf("the connector is at %q", h.Get("Location"))
	}
}

// Goal: without authentication only the webhook and the health are served, nothing while the node starts, and nothing is changed
// by a page of another origin. Method: listeners in each of these states.
func TestConnectEntrance(t *testing.T) {
	locked, starting := connectDoor(echo{}, fault.New(fault.AuthenticationFailed, "who?")), connectDoor(nil, nil)
	for request, want := range map[string]string{
		"PUT /connectors/a/pause": "401 Basic", "POST /connectors/a/webhook": "401 Bearer", "POST /connectors/a/webhook?secret": "200 ",
		"GET /health": "500 ",
	} {
		got, h := locked(request, "\xff")
		if got = got[:4] + h.Get("WWW-Authenticate"); !strings.HasPrefix(got, want) || want != "401 Basic" && h.Get("Connection") != "close" {
			t.Errorf("%s without a login: %s %v", request, got, h)
		}
		if got, _ := starting(request, ""); !strings.HasPrefix(got, "503 ") {
			t.Errorf("%s while the member starts: %s", request, got)
		}
		if got, _ := connectDoor(echo{}, nil)(request, "", "Sec-Fetch-Site", "cross-site"); request[0] == 'P' && !strings.HasPrefix(got, "403 ") {
			t.Errorf("%s from another origin: %s", request, got)
		}
	}
}
