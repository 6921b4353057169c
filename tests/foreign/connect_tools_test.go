//go:build integration

package foreign

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/connectors/file"
	"github.com/millstream-io/millstream/cluster/connectors/generator"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/topology/connect"
)

// connectURL starts a node with a source and a sink.
func connectURL(t *testing.T) string {
	m := clustertest.Start(t, cluster.Config{
		DataDir: t.TempDir(), HTTP: "127.0.0.1:0",
		Connect: &worker.Config{Plugins: []connect.Plugin{generator.Source(), file.Sink()}, Files: t.TempDir()},
	})
	return "http://" + m.HTTPAddr()
}

// Goal: kafka-connect-py, unmodified, creates, pauses, changes, restarts, stops and deletes. Method: a script; it says what it saw.
func TestKafkaConnectPy(t *testing.T) {
	run := python("python", "connect.py")(t, nil)
	c := play(t, "connect.py", run(connectURL(t)), nil)
	c.end()
	const want = "[millstream True 1 source 60 numbers numbers 0] [RUNNING PAUSED RUNNING RUNNING STOPPED] [409 404]"
	if got := fmt.Sprint(c.facts("fact"), c.facts("state"), c.facts("refused")); got != want {
		t.Errorf("got %s, want %s\n%s", got, want, c.log())
	}
}

// The shapes that consoles decode responses into. A string is a pattern for a string, 0 is any whole number, a list has the shape
// of all of its elements, the key * stands forevery key, and a key that ends in ? may be null. Fields beyond these are ignored.
const (
	stateShape  = `"state":"RUNNING|PAUSED|STOPPED|FAILED|RESTARTING|UNASSIGNED","worker_id":".*"`
	taskShape   = `{"id":0,` + stateShape + `}`
	statusShape = `{"name":"n","type":"source","connector":{` + stateShape + `},"tasks":[` + taskShape + `]}`
	idShape     = `{"connector":"n","task":0}`
	infoShape   = `{"name":"n","type":"source","config":{"*":".*"},"tasks":[` + idShape + `]}`
	keyShape    = `{"name":".+","type":"BOOLEAN|CLASS|DOUBLE|INT|LIST|LONG|PASSWORD|SHORT|STRING","required":true,"default_value?":".*",
		"importance":"LOW|MEDIUM|HIGH","documentation":".*","group":".+","width":"NONE|SHORT|MEDIUM|LONG","display_name":".+",
		"dependents":[".+"],"order":0}`
	validationShape = `{"name":".+","error_count":0,"groups":[".+"],"configs":[{"definition":` + keyShape + `,
		"value":{"name":".+","value?":".*","recommended_values":[".*"],"errors":[".+"],"visible":true}}]}`
	pluginsShape = `[{"class":"generator|file-sink","type":"source|sink","version":".+"}]`
	errorShape   = `{"error_code":0,"message":".+"}`

	numbers = `{"connector.class":"generator","topic":"numbers","rate":"100"}`
)

// consoleCall is repeated, where it is a GET, until its response has the text in has.
type consoleCall struct {
	request, body string
	status        int
	shape, has    string
}

// consoleCalls are in the order of a user who looks, creates, manages and deletes. They are taken from the sources of the consoles,
// which are not run.
var consoleCalls = map[string][]consoleCall{
	"Kafka UI": {
		{"GET /connectors", "", 200, `[".+"]`, "[]"},
		{"GET /connector-plugins", "", 200, pluginsShape, "generator"},
		{"PUT /connector-plugins/generator/config/validate", `{"connector.class":"generator","name":"n"}`, 200, validationShape, "is needed"},
		{"POST /connectors", `{"name":"n","config":` + numbers + `}`, 201, infoShape, ""},
		{"GET /connectors/n", "", 200, infoShape, `"task":0`},
		{"GET /connectors/n/tasks", "", 200, `[{"id":` + idShape + `,"config":{"*":".*"}}]`, "generator"},
		{"GET /connectors/n/tasks/0/status", "", 200, taskShape, "RUNNING"},
		{"GET /connectors/n/topics", "", 200, `{"n":{"topics":[".+"]}}`, "numbers"},
		{"PUT /connectors/n/config", `{"connector.class":"generator","topic":"numbers","rate":7,"name":"n"}`, 200, infoShape, ""},
		{"GET /connectors/n/config", "", 200, `{"*":".*"}`, `"rate":"7"`},
		{"POST /connectors/n/tasks/0/restart", "", 204, "", ""},
		{"PUT /connectors/n/stop", "", 204, "", ""},
		{"GET /connectors/n/status", "", 200, statusShape, "STOPPED"},
		{"DELETE /connectors/n/offsets", "", 200, `{"message":".+"}`, ""},
		{"GET /connectors/n/offsets", "", 200, `{"offsets":[{}]}`, "[]"},
		{"DELETE /connectors/n", "", 204, "", ""},
	},
	"AKHQ": { // it learns the settings of every plugin from a validation that fails
		{"PUT /connector-plugins/generator/config/validate", `{"connector.class":"generator","topics":"getPlugins"}`,
			200, validationShape, "rate"},
		{"PUT /connector-plugins/file-sink/config/validate", `{"connector.class":"file-sink","topics":"getPlugins"}`,
			200, validationShape, "file"},
		{"POST /connectors", `{"name":"n","config":{"connector.class":"generator"}}`, 400, errorShape, "topic"},
		{"POST /connectors", `{"name":"n","config":` + numbers + `}`, 201, infoShape, ""},
		{"PUT /connectors/n/pause", "", 202, "", ""},
		{"GET /connectors/n/status", "", 200, statusShape, `"id":0,"state":"PAUSED"`},
		{"PUT /connectors/n/resume", "", 202, "", ""},
		{"POST /connectors/n/restart", "", 204, "", ""},
		{"DELETE /connectors/n", "", 204, "", ""},
		{"GET /connectors/n/status", "", 404, errorShape, ""},
	},
	"Redpanda Console": {
		{"GET /", "", 200, `{"version":"\\d+\\.\\d+\\.\\d+","commit":".+","kafka_cluster_id":".+"}`, ""},
		{"GET /connectors?expand=info&expand=status", "", 200, `{}`, "{}"},
		{"PUT /connectors/n/config", numbers, 201, infoShape, ""},
		{"POST /connectors", `{"name":"n","config":` + numbers + `}`, 409, errorShape, ""},
		{"GET /connectors?expand=info&expand=status", "", 200, `{"n":{"info":` + infoShape + `,"status":` + statusShape + `}}`, "RUNNING"},
		{"POST /connectors/n/restart?includeTasks=true&onlyFailed=false", "", 202, statusShape, "RESTARTING"},
		{"POST /connectors/n/restart?includeTasks=false&onlyFailed=false", "", 204, "", ""},
		{"PUT /connectors/n/topics/reset", "", 202, "", ""},
		{"DELETE /connectors/n", "", 204, "", ""},
	},
}

// Goal: Kafka UI, AKHQ and Redpanda Console get Kafka Connect's statuses, and responses that their types can hold. Method: their
// calls are made, and each response is compared with a shape.
func TestConsolesManageConnectors(t *testing.T) {
	url := connectURL(t)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for console, calls := range consoleCalls {
		for _, c := range calls {
			status, answer := c.make(t, url)
			for end := time.Now().Add(2 * time.Minute); c.request[0] == 'G' && !strings.Contains(answer, c.has) && time.Now().Before(end); <-tick.C {
				status, answer = c.make(t, url)
			}
			if why := unlike(answer, c.shape); status != c.status || why != "" || !strings.Contains(answer, c.has) {
				t.Fatalf("%s, %s: %d, want %d with %q; %s\n%.2000s", console, c.request, status, c.status, c.has, why, answer)
			}
		}
	}
}

func (c consoleCall) make(t *testing.T, url string) (int, string) {
	t.Helper()
	method, path, _ := strings.Cut(c.request, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, url+path, strings.NewReader(c.body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = a.Body.Close() }()
	body, err := io.ReadAll(a.Body)
	if err != nil || len(body) > 0 && a.Header.Get("Content-Type") != "application/json" {
		t.Fatalf("%s is answered with %v: %v", c.request, a.Header, err)
	}
	return a.StatusCode, string(body)
}

// unlike says how JSON differs from a shape; no shape is no response.
func unlike(answer, shape string) string {
	var got, want any
	if answer == "" && shape == "" {
		return ""
	}
	if json.Unmarshal([]byte(answer), &got) != nil || json.Unmarshal([]byte(shape), &want) != nil {
		return "it or its shape is no JSON"
	}
	return differs("", got, want)
}

func differs(path string, got, want any) (why string) {
	if fmt.Sprintf("%T", got) != fmt.Sprintf("%T", want) {
		return fmt.Sprintf("%s is %T, not %T. ", path, got, want)
	}
	switch shape := want.(type) {
	case string:
		if !regexp.MustCompile("(?s)^(" + shape + ")$").MatchString(got.(string)) {
			return fmt.Sprintf("%s is %q, not %s. ", path, got, shape)
		}
	case []any:
		for _, element := range got.([]any) {
			why += differs(path+"[]", element, shape[0])
		}
	case map[string]any:
		for key, part := range shape {
			key, mayBeNull := strings.CutSuffix(key, "?")
			if key == "*" {
				for key, v := range got.(map[string]any) {
					why += differs(path+"."+key, v, part)
				}
			} else if v := got.(map[string]any)[key]; v != nil || !mayBeNull {
				why += differs(path+"."+key, v, part)
			}
		}
	}
	return why
}

// Goal: the comparison with a shape finds faults. Method: a negative control of each kind.
func TestShapesFindFaults(t *testing.T) {
	const right = `{"name":"n","type":"source","config":{"a":"1"},"tasks":[{"connector":"n","task":0}]}`
	for _, fault := range [][2]string{
		{"", ""}, {"source", "unknown"}, {`"1"`, "1"}, {`"task"`, `"id"`}, {`[{"connector":"n","task":0}]`, "null"},
	} {
		if why := unlike(strings.Replace(right, fault[0], fault[1], 1), infoShape); (why == "") != (fault[0] == "") {
			t.Errorf("%q: %q", fault, why)
		}
	}
}
