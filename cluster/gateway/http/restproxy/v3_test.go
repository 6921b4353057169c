//go:build node || integration

package restproxy_test

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/tests/integration"
)

const ruleQuery = "?resource_type=TOPIC&resource_name=t&pattern_type=LITERAL&principal=User:ada&host=*&operation=READ&permission=ALLOW"

const rule = `{"resource_type":"TOPIC","resource_name":"t","pattern_type":"LITERAL","principal":"User:ada","host":"*",` +
	`"operation":"READ","permission":"ALLOW"}`

// Goal: topics, their settings and rules are made, changed and deleted, under both prefixes. Method: the requests of Confluent's
// Terraform provider for a topic and an ACL, as its source has them, and wrong ones between them.
func TestAdministration(t *testing.T) {
	t.Parallel()
	w := newWorld(t, cluster.Config{})
	for _, c := range []string{w.v3(), "/kafka" + strings.Replace(w.v3(), "/clusters/", "/clusters/lkc-", 1)} {
		topic := c + "/topics/t"
		w.want("POST "+c+"/topics", `{"topic_name":"t","partitions_count":2,"validate_only":true}`, 200, `"partitions_count":2`)
		w.want("GET "+topic, "", 40403)
		w.want("POST "+c+"/topics", `{"topic_name":"t","partitions_count":2,"configs":[{"name":"retention.ms","value":"5000000"}]}`, 201,
			`"self":"`+w.url+topic+`"`, `"replication_factor":1`)
		w.want("POST "+c+"/topics", `{"topic_name":"t"}`, 40002)
		w.want("POST "+c+"/topics", `{}`, 40002)
		w.want("POST "+c+"/topics", `{"topic_name":"u","replicas_assignments":[{"partition_id":0,"broker_ids":[9]}]}`, 40002)
		w.want("PATCH "+topic, `{"partitions_count":3}`, 200, `"partitions_count":3`)
		w.want("PATCH "+topic, `{"partitions_count":1}`, 40002)
		w.want("GET "+topic+"?include_authorized_operations=true", "", 200, `"DESCRIBE_CONFIGS"`)
		w.want("GET "+topic+"/configs", "", 200, `"source":"DYNAMIC_TOPIC_CONFIG"`)

		retention := topic + "/configs/retention.ms"
		w.want("PUT "+retention, `{"value":7000000}`, 204)
		w.want("PUT "+retention, `{"value":"long"}`, 40002)
		w.want("POST "+topic+"/configs:alter", `{"data":[{"name":"retention.ms","operation":"DELETE"}],"validate_only":true}`, 204)
		w.want("POST "+topic+"/configs:alter", `{"data":[{"name":"retention.ms","operation":"ADD"}]}`, 400)
		w.want("GET "+retention, "", 200, `"value":"7000000"}`, `"is_default":false`)
		w.want("POST "+topic+"/configs:alter", `{"data":[{"name":"retention.ms","value":"8000000"}]}`, 204)
		w.want("GET "+retention, "", 200, `"value":"8000000"}`)
		w.want("DELETE "+retention, "", 204)
		w.want("GET "+retention, "", 200, `"is_default":true`)
		w.want("GET "+topic+"/configs/colour", "", 404)
		w.want("POST "+topic+"/records", `{"partition_id":2,"value":{"type":"STRING","data":"x"}}`, 200, `"partition_id":2`)
		w.with("Origin", "http://other.example").want("DELETE "+topic, "", 40301)
		w.want("DELETE "+topic, "", 204)
		w.want("DELETE "+topic, "", 40403)

		w.want("POST "+c+"/acls", rule, 201)
		w.want("POST "+c+"/acls", strings.Replace(rule, "READ", "ANY", 1), 400)
		w.want("POST "+c+"/acls", strings.Replace(rule, "READ", "SING", 1), 400, "IDEMPOTENT_WRITE")
		w.want("POST "+c+"/acls:batch", `{"data":[`+strings.Replace(rule, "READ", "DESCRIBE_CONFIGS", 1)+`]}`, 204)
		if answer := w.want("GET "+c+"/acls"+ruleQuery, "", 200); strings.Count(answer, `"KafkaAcl"`) != 1 {
			t.Errorf("the search finds %s", answer)
		}
		w.want("DELETE "+c+"/acls", "", 400)
		w.want("DELETE "+c+"/acls"+ruleQuery, "", 200, `"operation":"READ"`)
		w.want("DELETE "+c+"/acls?resource_type=ANY&pattern_type=ANY&operation=ANY&permission=ANY", "", 200, `"operation":"DESCRIBE_CONFIGS"`)
		w.want("GET "+c+"/acls", "", 200, `"data":[]`)
	}
	w.want("GET /v3/clusters/other/topics", "", 404)
}

// Goal: each link of v3 leads somewhere, all routes that read are reached so, and groups are told as they are. Method: follow all
// links from the list of clusters and from that of lags, to which none leads, in a node with a topic and a group at work.
func TestLinksLeadEverywhere(t *testing.T) {
	t.Parallel()
	w := newWorld(t, cluster.Config{})
	w.topic("t", 1)
	w.write("t", 0, "1", "2", "3")
	one := w.instance("a%2Fb", "one", "json", `,"auto.commit.enable":"false"`)
	w.want("POST "+one+"/subscription", `{"topics":["t"]}`, 204)
	w.reads(one, "1", "2", "3")
	w.want("POST "+one+"/offsets", `{"offsets":[{"topic":"t","partition":0,"offset":0}]}`, 200)
	group := w.v3() + "/consumer-groups/a%2Fb"
	w.want("GET "+group, "", 200, `"state":"STABLE"`)
	w.want("GET "+group+"/lags", "", 200, `"client_id":"one"`, `"current_offset":1`, `"lag":2`, `"log_end_offset":3`)
	w.want("GET "+group+"/lag-summary", "", 200, `"total_lag":2`, `"max_lag_client_id":"one"`)
	w.want("GET "+group+"/consumers/nobody", "", 404)
	w.want("GET "+w.v3()+"/consumer-groups/none", "", 404)

	link := regexp.MustCompile(`"(?:self|related)":"` + regexp.QuoteMeta(w.url) + `([^"]*)"`)
	paths, seen := []string{"/v3/clusters", "/kafka/v3/clusters", group + "/lags", "/kafka" + group + "/lags"}, map[string]bool{}
	for i := 0; i < len(paths); i++ {
		if path := paths[i]; regexp.MustCompile(`/\d+/reassignment$`).MatchString(path) {
			w.want("GET "+path, "", 404, "not being moved")
			continue
		}
		for _, to := range link.FindAllStringSubmatch(w.want("GET "+paths[i], "", 200), -1) {
			if !seen[to[1]] && !strings.Contains(to[1], "/__") {
				seen[to[1]], paths = true, append(paths, to[1])
			}
		}
	}
	var document struct {
		Mounted []string `json:"x-mounted"`
	}
	text := w.want("GET /api/openapi.json", "", 200, `"operationId":"kafkaV3ListTopics"`)
	check(t, json.Unmarshal([]byte(text), &document))
	for _, route := range document.Mounted {
		if path, ok := strings.CutPrefix(route, "GET "); ok && strings.Contains(path, "/v3/") {
			pattern := "(?m)^" + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, `[^/\n]+`) + "$"
			if !regexp.MustCompile(pattern).MatchString(strings.Join(paths, "\n")) {
				t.Errorf("no link leads to %s", path)
			}
		}
	}
}

// Goal: records of v3 are answered one by one and in order, also while the body goes on; a bad one costs only itself, and the
// node closes under an open stream. Method: bodies with a length, and one through a pipe that waits for each response.
func TestProduceStreams(t *testing.T) {
	t.Parallel()
	w := newWorld(t, cluster.Config{})
	w.topic("t", 1)
	records := "POST " + w.v3() + "/topics/t/records"
	w.want(records, `{"headers":[{"name":"h","value":"dg=="},{"name":"n"}],"timestamp":"2020-01-02T03:04:05.006+01:00",
		"key":{"type":"BINARY","data":"/w=="},"value":{"type":"JSON","data":[1, 2]}}`, 200,
		`"error_code":200`, `"key":{"size":1,"type":"BINARY"}`, `"timestamp":"2020-01-02T02:04:05.006Z"`)
	reader := w.Client().Consumer()
	defer reader.Close()
	check(t, reader.Assign(within(t), "t", client.FromEarliest()))
	got, err := reader.Poll(within(t))
	check(t, err)
	if r := got[0]; string(r.Key) != "\xff" || string(r.Value) != "[1,2]" || r.TimestampMs != 1577930645006 ||
		len(r.Headers) != 2 || string(r.Headers[0].Value) != "v" || r.Headers[1].Value != nil {
		t.Errorf("it has written %+v", r)
	}
	w.want(records, "", 400)
	w.want(records, `{"partition_id":1}`, 404)
	w.want(records, `{"value":{"type":"XML","data":1}}`, 400)
	w.want(records, `{"value":{"data":1}}`, 42205, "no schema registry")
	w.want("POST "+w.v3()+"/topics/u/records", `{}`, 40403)
	lines := strings.Split(w.want(records, strings.Repeat("{}", 3000)+` [] {}`+"\n{", 200), "\n")
	for i, has := range map[int]string{0: `"offset":1,`, 2999: `"offset":3000,`, 3000: `:400,`, 3001: `"offset":3001,`, 3002: `:400,`} {
		if !strings.Contains(lines[i], has) {
			t.Errorf("line %d is %s, want %s", i, lines[i], has)
		}
	}

	exchange := w.stream(records)
	exchange(`{}`, `"offset":3002`)
	exchange(`{"value":{"type":"BINARY","data":1}}`, `"error_code":422`)
	exchange(`{}`, `"offset":3003`)
	w.stream(records)(`"`+strings.Repeat("a", 4<<20-1), `"error_code":413`)
	check(t, w.Close())
	exchange("", `"error_code":50302`)
}

// Goal: bodies that go on are bounded together, give back what is written, and leave room for other requests. Method: more than the
// budget passes through one; then more than the budget stops inside of objects.
func TestStreamsAreBounded(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	const many = 32/3 + 1
	w := newWorld(t, cluster.Config{RequestBytes: 64 << 20})
	w.topic("t", 1)
	records, begun := "POST "+w.v3()+"/topics/t/records", "{"+strings.Repeat(" ", 3<<20)
	one := w.stream(records)
	for range many {
		one(begun+"}", `"error_code":200`)
	}
	answers := make(chan string, many)
	for range many {
		rest, sender := io.Pipe()
		t.Cleanup(func() { _ = sender.Close() })
		a, err := http.DefaultClient.Do(w.request(records, io.MultiReader(strings.NewReader(begun), rest)))
		check(t, err)
		go func() {
			var first json.RawMessage
			_ = json.NewDecoder(a.Body).Decode(&first) // most get none
			answers <- string(first)
		}()
	}
	if first := <-answers; !strings.Contains(first, `"error_code":429`) {
		t.Errorf("the first answer is %q", first)
	}
	w.want(records, begun+"}", 200)
}

// stream opens a body that goes on. What it returns sends some of it, and awaits a line that has a text.
func (w world) stream(request string) func(send, has string) {
	body, sender := io.Pipe()
	w.t.Cleanup(func() { _ = sender.Close() })
	a, err := w.http.Do(w.request(request, body))
	check(w.t, err)
	w.t.Cleanup(func() { _ = a.Body.Close() })
	answers := bufio.NewReader(a.Body)
	return func(send, has string) {
		w.t.Helper()
		_, _ = io.WriteString(sender, send) // the response tells
		line, err := answers.ReadString('\n')
		for line == "\n" {
			line, err = answers.ReadString('\n')
		}
		if !strings.Contains(line, has) {
			w.t.Fatalf("%.50s is answered with %q, %v; want %s", send, line, err, has)
		}
	}
}
