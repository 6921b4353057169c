//go:build node || integration

package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/millstream-io/millstream/cluster/client"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
)

// trimmedNode has the topic t with the offsets [60, 100), whose record n has the time n seconds after 2020 began, and a gRPC client.
func trimmedNode(t *testing.T) (groupNode, *grpc.ClientConn) {
	n := startGroupNode(t)
	n.prints("topic create t --partitions 1 --config retention.ms=-1")
	for i := range int64(100) {
		n.Client().ProduceFuture(n.ctx, client.Record{Topic: "t", Value: []byte("x")}.Timed(trimmedEpochMs+1000*i))
	}
	n.check(n.Client().Flush(n.ctx))
	_, err := n.Client().DeleteRecords(n.ctx, "t", 0, 60)
	n.check(err)
	conn, err := grpc.NewClient(n.GRPCAddr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	n.check(err)
	t.Cleanup(func() { n.check(conn.Close()) })
	return n, conn
}

const trimmedEpochMs = 1_577_836_800_000

// commits creates a group with an offset in t, and returns its name.
func (n groupNode) commits(offset record.Offset) string {
	name := fmt.Sprint("at", offset)
	n.check(n.Client().SetGroupOffsets(n.ctx, name, client.GroupOffset{
		TopicPartition: client.TopicPartition{Topic: "t"}, Offset: offset, LeaderEpoch: record.NoEpoch,
	}))
	return name
}

// fetch returns the body of an HTTP response.
func (n groupNode) fetch(method, path, body string) string {
	request, err := http.NewRequestWithContext(n.ctx, method, "http://"+n.HTTPAddr()+path, strings.NewReader(body))
	n.check(err)
	request.Close = true
	if path != "/metrics" {
		request.Header.Set("Accept", "application/json")
	}
	response, err := http.DefaultClient.Do(request)
	n.check(err)
	text, err := io.ReadAll(response.Body)
	n.check(errors.Join(err, response.Body.Close()))
	return string(text)
}

// numberAfter returns the first number after a pattern, or else the whole text.
func numberAfter(pattern, text string) string {
	if found := regexp.MustCompile(pattern + `\s*(-?\d+)`).FindStringSubmatch(text); found != nil {
		return found[1]
	}
	return text
}

// Goal: all interfaces give one lag and plan one reset. Method: a trimmed topic, and the same questions to each about groups whose
// offsets are before, within and after the log. gRPC has no lag of a consumer group; the command line computes it from gRPC's offsets.
func TestInterfacesAgree(t *testing.T) {
	t.Parallel()
	n, conn := trimmedNode(t)
	n.agreesOnLags()
	n.agreesOnResets(conn)
}

// agreesOnLags also creates the groups.
func (n groupNode) agreesOnLags() {
	lags := map[string]string{n.commits(10): "90", n.commits(70): "30", n.commits(100): "0", n.commits(120): "0"}
	get := func(path string) string { return n.fetch(http.MethodGet, path, "") }
	rest := "/v3/clusters/" + n.ClusterID() + "/consumer-groups/"
	for via, lagOf := range map[string]func(group string) string{
		"command line": func(g string) string { return numberAfter(`"lag":`, n.run("group lag "+g+" --output json").stdout) },
		"HTTP API":     func(g string) string { return numberAfter(`"lag":`, get("/api/v1/groups/"+g)) },
		"lag history": func(g string) string {
			return numberAfter(`"lags":\[[-\d,]*,`, get("/api/v1/groups/"+g+"/lag-history"))
		},
		"REST proxy":   func(g string) string { return numberAfter(`"lag":`, get(rest+g+"/lags")) },
		"REST summary": func(g string) string { return numberAfter(`"total_lag":`, get(rest+g+"/lag-summary")) },
		"metric": func(g string) string {
			return numberAfter(`millstream_group_lag_records\{group="`+g+`"\}`, get("/metrics"))
		},
		"live feed": func(g string) string {
			var feed struct{ Groups map[string]json.RawMessage }
			n.check(json.Unmarshal([]byte(get("/api/v1/live")), &feed))
			return numberAfter(`"lag":`, string(feed.Groups[g]))
		},
	} {
		for group, want := range lags {
			var got string // the metric and the feed are sampled
			harness.Await(n.t, time.Minute, func() bool { got = lagOf(group); return got == want }, "%s: lag %s of %s", via, want, group)
		}
	}
}

func (n groupNode) agreesOnResets(conn *grpc.ClientConn) {
	type request = apiv1.ResetOffsetsRequest
	position := func(p *apiv1.Position) *request {
		return &request{To: &apiv1.ResetOffsetsRequest_Position{Position: p}}
	}
	special := func(s apiv1.Special) *request {
		return position(&apiv1.Position{At: &apiv1.Position_Special{Special: s}})
	}
	offset := func(o int64) *request { return position(&apiv1.Position{At: &apiv1.Position_Offset{Offset: o}}) }
	shift := func(by int64) *request { return &request{To: &apiv1.ResetOffsetsRequest_Shift{Shift: by}} }
	second := func(s int64) *request {
		return position(&apiv1.Position{At: &apiv1.Position_TimestampMs{TimestampMs: trimmedEpochMs + 1000*s}})
	}
	for _, c := range []struct {
		group, option, word string
		request             *request
		want                string
	}{
		{"at70", "--to-start", "earliest", special(apiv1.Special_SPECIAL_EARLIEST), "60"},
		{"at70", "--to-end", "latest", special(apiv1.Special_SPECIAL_LATEST), "100"},
		{"at70", "--to-offset=5", "5", offset(5), "60"},
		{"at70", "--to-offset=80", "80", offset(80), "80"},
		{"at70", "--to-offset=500", "500", offset(500), "100"},
		{"at70", "--to-time=2020-01-01T00:00:05Z", "2020-01-01T00:00:05Z", second(5), "60"},
		{"at70", "--to-time=2020-01-01T00:01:20Z", "2020-01-01T00:01:20Z", second(80), "80"},
		{"at70", "--to-time=2020-01-01T01:00:00Z", "2020-01-01T01:00:00Z", second(3600), "100"},
		{"at70", "--shift=-5", "-5", shift(-5), "65"},
		{"at70", "--shift=9223372036854775807", "+9223372036854775807", shift(1<<63 - 1), "100"},
		{"at10", "--shift=5", "+5", shift(5), "60"},
		{"at120", "--shift=-30", "-30", shift(-30), "90"},
	} {
		c.request.Group, c.request.DryRun = c.group, true
		planned, err := apiv1.NewGroupsClient(conn).ResetOffsets(n.ctx, c.request)
		n.check(err)
		for via, got := range map[string]string{
			"command line": numberAfter(`"new":`, n.run("group reset "+c.group+" --output json "+c.option).stdout),
			"HTTP API":     numberAfter(`"to":`, n.fetch(http.MethodPost, "/api/v1/groups/"+c.group+"/reset", `{"to":"`+c.word+`"}`)),
			"gRPC":         fmt.Sprint(planned.Offsets[0].After),
		} {
			if got != c.want {
				n.t.Errorf("%s: %s %s: %s, want %s", via, c.group, c.option, got, c.want)
			}
		}
	}
}

// Goal: where the metric omits partitions, the command line shows its number too. Method: a commit in one of two partitions, then in both.
func TestLagWithoutCommit(t *testing.T) {
	t.Parallel()
	n := startGroupNode(t)
	n.prints("topic create t --partitions 2")
	for i := range 40 {
		n.Client().ProduceFuture(n.ctx, client.Record{Topic: "t", Key: fmt.Append(nil, i), Value: []byte("x")})
	}
	n.check(n.Client().Flush(n.ctx))
	group := n.commits(0)
	first := numberAfter(`"lag":`, n.run("group lag "+group+" --output json").stdout)
	said := n.run("group lag " + group).stderr
	if !strings.Contains(said, "40 offsets behind") || !strings.Contains(said, "note: "+first+" after committed offsets") {
		t.Errorf("with a lag of %s in partition 0: %s", first, said)
	}
	harness.Await(t, time.Minute, func() bool {
		return numberAfter(`millstream_group_lag_records\{group="`+group+`"\}`, n.fetch(http.MethodGet, "/metrics", "")) == first
	}, "a lag of %s in the metric", first)
	n.prints("group reset " + group + " --topic t --to-start --execute")
	if said = n.run("group lag " + group).stderr; strings.Contains(said, "note:") {
		t.Errorf("with a commit in each partition: %s", said)
	}
}
