//go:build integration

package deploy_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/millstream-io/millstream/tests/harness"
)

// query is an expression, and the texts that are filled with the labels of its results.
type query struct{ expr, texts string }

func alerts(t *testing.T) (all []query) {
	t.Helper()
	var file struct {
		Groups []struct {
			Rules []struct {
				Expr        string
				Annotations map[string]string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(gen(t, "prometheus-rules")), &file); err != nil || len(file.Groups) != 1 {
		t.Fatalf("%+v: %v", file, err)
	}
	for _, r := range file.Groups[0].Rules {
		all = append(all, query{r.Expr, r.Annotations["summary"] + r.Annotations["description"]})
	}
	return all
}

// charts are the queries of the dashboard, as Grafana sends them. No panel may lie on another.
func charts(t *testing.T) (all []query) {
	t.Helper()
	var board struct {
		Panels []struct {
			Title   string
			GridPos struct{ X, Y, W, H int }
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	if err := json.Unmarshal([]byte(gen(t, "grafana")), &board); err != nil || len(board.Panels) < 20 {
		t.Fatalf("%d panels: %v", len(board.Panels), err)
	}
	chosen := strings.NewReplacer("$__rate_interval", "1m", "$job", "millstream", "$instance", ".*")
	for i, p := range board.Panels {
		for _, other := range board.Panels[:i] {
			if a, b := p.GridPos, other.GridPos; a.X < b.X+b.W && b.X < a.X+a.W && a.Y < b.Y+b.H && b.Y < a.Y+a.H {
				t.Errorf("%q lies on %q", p.Title, other.Title)
			}
		}
		for _, target := range p.Targets {
			all = append(all, query{chosen.Replace(target.Expr), target.LegendFormat})
		}
	}
	return all
}

var (
	metricName = regexp.MustCompile(`\b(?:millstream|process|go)_\w+`)
	labelNames = regexp.MustCompile(`(?:by|on) \(([\w, ]+)\)|(\w+)=~?"|\{\{(\w+)}}|\$labels\.(\w+)`)
)

// lacking lists the metrics of a query that a node does not tell, and the labels that none of them has.
func (q query) lacking(metrics string) (missing []string) {
	var series string
	for _, name := range metricName.FindAllString(q.expr, -1) {
		lines := regexp.MustCompile(`(?m)^`+name+`[{ ].*`).FindAllString(metrics, -1)
		if series += strings.Join(lines, "\n"); lines == nil {
			missing = append(missing, name)
		}
	}
	for _, m := range labelNames.FindAllStringSubmatch(q.expr+q.texts, -1) {
		for label := range strings.SplitSeq(strings.Join(m[1:], ""), ", ") {
			if label != "job" && label != "instance" && !strings.Contains(series, "{"+label+"=") && !strings.Contains(series, ","+label+"=") {
				missing = append(missing, "the label "+label+" in "+q.expr)
			}
		}
	}
	if strings.Contains(q.expr, `api="produce"`) && !strings.Contains(series, `api="produce"`) {
		missing = append(missing, "the value produce")
	}
	return missing
}

// Goal: every metric and label that the dashboard and the alerts name is one that a node tells. Method: give a node a
// certificate, connectors, a mirror, a persistent query, a bad record and a client of Kafka, and read its metrics until all are there.
func TestMetricsAreThere(t *testing.T) {
	t.Parallel()
	keys := harness.NewKeys(t)
	member := harness.StartServer(t, t.TempDir(), "--nats-tls-cert", keys.Cert, "--nats-tls-key", keys.Key, "--connect-files", t.TempDir(),
		"--object-store-url", t.TempDir())
	millstream(t, "", "topic", "create", "orders", "--config", "remote.storage.enable=true", "--addr", member.GRPC())
	millstream(t, "", "bench", "produce", "--for", "100ms", "--rate", "100", "--brokers", member.Kafka())
	millstream(t, "", "connect", "create", "--http", member.HTTP(),
		save(t, t.TempDir(), "orders.json", `{"name": "orders", "config": {"connector.class": "generator", "topic": "orders"}}`))
	millstream(t, `CREATE STREAM orders (item STRING) WITH (kafka_topic='orders', value_format='JSON');
		CREATE STREAM items AS SELECT item FROM orders;`, "sql", "--http", member.HTTP())
	// A record that is no JSON is a dead letter of the query, and of a sink, which is a group too.
	millstream(t, "no JSON\n", "produce", "orders", "--addr", member.GRPC())
	millstream(t, "", "connect", "create", "--http", member.HTTP(), save(t, t.TempDir(), "copy.json",
		`{"name": "copy", "config": {"connector.class": "file-sink", "topics": "orders", "file": "orders.txt", "value.converter": "json"}}`))
	source := harness.StartServer(t, t.TempDir())
	millstream(t, "", "topic", "create", "old-orders", "--addr", source.GRPC())
	millstream(t, "", "mirror", "add", "old", "--from", "kafka://"+source.Kafka(), "--http", member.HTTP())
	// Only a node that captures PostgreSQL has this metric, so tests/connect looks for it. The tests of the catalog look for those
	// of Iceberg tables.
	all := slices.DeleteFunc(slices.Concat(alerts(t), charts(t)), func(q query) bool {
		return strings.HasPrefix(q.expr, "millstream_connect_retained_wal_bytes ") || strings.Contains(q.expr, "millstream_iceberg_table_")
	})
	var metrics string
	var missing []string
	defer func() {
		if t.Failed() {
			t.Log("missing:\n" + strings.Join(missing, "\n"))
		}
	}()
	harness.Await(t, time.Minute, func() bool {
		_, metrics = get(member.HTTP(), "/metrics")
		_, ofAll := get(member.HTTP(), "/metrics/cluster")
		metrics += strings.Join(regexp.MustCompile(`(?m)^millstream_cluster_.*\n`).FindAllString(ofAll, -1), "")
		missing = nil
		for _, q := range all {
			missing = append(missing, q.lacking(metrics)...)
		}
		return missing == nil
	}, "the member tells all of them")
	for _, wrong := range []query{{"millstream_member_read", ""}, {"sum by (app) (millstream_member_ready)", ""}, {"go_threads", "{{kind}}"}} {
		if wrong.lacking(metrics) == nil {
			t.Errorf("%v passes", wrong)
		}
	}
}

// Goal: Prometheus takes the alerts and the queries of the dashboard; alerts fire when they should, and none on a node that is
// well.
// Method: promtool, with the queries as recording rules, and with made-up series.
func TestPrometheusTakesThem(t *testing.T) {
	t.Parallel()
	promtool, dir := outside(t, "promtool"), t.TempDir()
	recorded := "groups:\n- name: charts\n  rules:\n"
	for i, q := range charts(t) {
		recorded += fmt.Sprintf("  - {record: chart%d, expr: %q}\n", i, q.expr)
	}
	succeed(t, nil, "", promtool, "check", "rules",
		save(t, dir, "rules.yaml", gen(t, "prometheus-rules")), save(t, dir, "charts.yaml", recorded))
	succeed(t, nil, "", promtool, "test", "rules", save(t, dir, "story.yaml", story), save(t, dir, "mirrors.yaml", mirrorStory))
}

// story has the disk of node a fail after ten minutes. Node b ends then, and c comes back at another address. A query drops
// records from then on, and two groups are behind, of which one never had a consumer.
const story = `
rule_files: [rules.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="millstream", instance="a"}', values: 1x30}
      - {series: 'up{job="millstream", instance="b"}', values: 1x9 0x20}
      - {series: 'millstream_store_fenced{job="millstream", instance="a"}', values: 0x9 1x20}
      - {series: 'millstream_store_free_bytes{job="millstream", instance="a"}', values: 10000000000x30}
      - {series: 'millstream_member_info{job="millstream", instance="b", cluster="x", node="2"}', values: 1x9 stale}
      - {series: 'millstream_member_info{job="millstream", instance="c", cluster="x", node="3"}', values: 1x9 stale}
      - {series: 'millstream_member_info{job="millstream", instance="d", cluster="x", node="3"}', values: _x11 1x19}
      - {series: 'millstream_app_degraded_records{job="millstream", instance="a", app="q", reason="late"}', values: _x10 7x20}
      - {series: 'millstream_group_lag_seconds{job="millstream", instance="a", group="g"}', values: 0x9 900x20}
      - {series: 'millstream_group_members{job="millstream", instance="a", group="g"}', values: 1x9 0x20}
      - {series: 'millstream_group_lag_seconds{job="millstream", instance="a", group="abandoned"}', values: 900x30}
      - {series: 'millstream_group_members{job="millstream", instance="a", group="abandoned"}', values: 0x30}
      - {series: 'millstream_tiering_upload_overdue_seconds{job="millstream", instance="a"}', values: 60x9 1000x20}
      - {series: 'millstream_tiering_waiting_partitions{job="millstream", instance="d"}', values: 0x9 3x20}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="MillstreamApplicationDegraded"}', value: 1}
          - {labels: '{alertname="MillstreamGroupLags"}', value: 1}
          - {labels: '{alertname="MillstreamMemberDown"}', value: 1}
          - {labels: '{alertname="MillstreamMemberGone"}', value: 1}
          - {labels: '{alertname="MillstreamStoreFenced"}', value: 1}
          - {labels: '{alertname="MillstreamUploadsLag"}', value: 2}
    alert_rule_test:
      - alertname: MillstreamStoreFenced
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: millstream, instance: a, severity: critical}
            exp_annotations:
              summary: A disk error has stopped all writes on a.
              description: Check the disk, then restart the node.
`

// mirrorStory has a first copy that is a week behind and catches up, which is no reason for an alert. After ten minutes, each of the
// other mirrors meets one fault. The source of lost is away, so it has no lag in records.
const mirrorStory = `
rule_files: [rules.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'millstream_mirror_lag_seconds{job="m", mirror="first", task="0"}', values: 600000-1000x90}
      - {series: 'millstream_mirror_lag_records{job="m", mirror="first", task="0"}', values: 9000000-1000x90}
      - {series: 'millstream_mirror_paused{job="m", mirror="first"}', values: 0x90}
      - {series: 'millstream_mirror_lag_seconds{job="m", mirror="slow", task="0"}', values: 0x9 60+60x80}
      - {series: 'millstream_mirror_lag_records{job="m", mirror="slow", task="0"}', values: 0x9 1000+1000x80}
      - {series: 'millstream_mirror_lag_seconds{job="m", mirror="lost", task="0"}', values: 0x9 60+60x80}
      - {series: 'millstream_mirror_lag_records{job="m", mirror="lost", task="0"}', values: 0x9 stale}
      - {series: 'millstream_mirror_waiting_topics{job="m", mirror="lost", task="0"}', values: 0x9 3x80}
      - {series: 'millstream_mirror_stopped_topics{job="m", mirror="recreated", task="0"}', values: 0x9 1x80}
      - {series: 'millstream_mirror_missed_records{job="m", mirror="late", task="0"}', values: 0x9 7x80}
      - {series: 'millstream_mirror_beyond_cut_records{job="m", mirror="moved", task="0"}', values: 0x9 2x80}
      - {series: 'millstream_mirror_paused{job="m", mirror="forgotten"}', values: 0x9 1x80}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - {expr: 'max_over_time(ALERTS{alertstate="firing", mirror="first"}[80m])', eval_time: 80m, exp_samples: []}
      - expr: count by (alertname, mirror) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="MillstreamMirrorLags", mirror="lost"}', value: 1}
          - {labels: '{alertname="MillstreamMirrorLags", mirror="slow"}', value: 1}
          - {labels: '{alertname="MillstreamMirrorMissedRecords", mirror="late"}', value: 1}
          - {labels: '{alertname="MillstreamMirrorPaused", mirror="forgotten"}', value: 1}
          - {labels: '{alertname="MillstreamMirrorSourceStillWritten", mirror="moved"}', value: 1}
          - {labels: '{alertname="MillstreamMirrorStopped", mirror="recreated"}', value: 1}
          - {labels: '{alertname="MillstreamMirrorWaits", mirror="lost"}', value: 1}
`
