package deploy

import (
	"encoding/json"
	"strings"
)

// panel is one chart. In its query, {…} stands for the selected nodes, and […] for Grafana's rate interval.
type panel struct {
	title, unit, legend, query string
}

// section is a row of the dashboard. Panels without a legend show a single value.
type section struct {
	title  string
	panels []panel
}

const perNode = "{{instance}}"

var sections = []section{
	{"Cluster", []panel{
		{"Nodes ready", "none", "", `sum(millstream_member_ready{…})`},
		{"Topics", "none", "", `max(millstream_member_topics{…})`},
		{"Partitions led", "none", "", `sum(millstream_member_leading_partitions{…})`},
		{"Replicas not serving", redAboveZero, "", `sum(millstream_member_partitions{…} - millstream_member_serving_partitions{…})`},
		{"Damaged ranges", redAboveZero, "", `sum(millstream_store_damaged_ranges{…})`},
		{"Stopped by a disk error", redAboveZero, "", `sum(millstream_store_fenced{…})`},
	}},
	{"Topics", []panel{
		{"Records written", "cps", "{{topic}}",
			`topk(20, sum by (topic) (max by (topic, partition) (rate(millstream_partition_high_watermark_offset{…}[…]))))`},
		{"Bytes written", "Bps", "{{topic}}", `topk(20, sum by (topic) (rate(millstream_partition_proposed_bytes_total{…}[…])))`},
		{"Leader changes", "cps", perNode, `sum by (instance) (rate(millstream_partition_leader_changes_total{…}[…]))`},
	}},
	{"Clients", []panel{
		{"Kafka requests", "reqps", "{{api}}", `sum by (api) (rate(millstream_kafka_request_seconds_count{…}[…]))`},
		{"Kafka produce, 99th percentile", "s", perNode,
			`histogram_quantile(0.99, sum by (instance, le) (rate(millstream_kafka_request_seconds_bucket{api="produce", …}[…])))`},
		{"Kafka connections", "none", perNode, `millstream_kafka_open_connections{…}`},
		{"gRPC calls", "reqps", "{{status}}", `sum by (status) (rate(millstream_grpc_ended_calls_total{…}[…]))`},
		{"NATS messages received", "cps", perNode, `rate(millstream_nats_received_messages_total{…}[…])`},
		{"HTTP responses", "reqps", "{{status}}", `sum by (status) (rate(millstream_http_answers_total{…}[…]))`},
	}},
	{"Applications and connectors", []panel{
		{"Records processed", "cps", "{{app}}", `sum by (app) (rate(millstream_task_taken_records_total{…}[…]))`},
		{"Records written by applications", "cps", "{{app}}", `sum by (app) (rate(millstream_task_written_records_total{…}[…]))`},
		{"Late records", "cps", "{{app}}", `sum by (app) (rate(millstream_task_late_records_total{…}[…]))`},
		{"Lag of applications", "s", "{{app}}", `max by (app) (millstream_app_lag_seconds{…})`},
		{"Lag of groups", "s", "{{group}}", `max by (group) (millstream_group_lag_seconds{…})`},
		{"Lag of groups in offsets", "none", "{{group}}", `max by (group) (millstream_group_lag_records{…})`},
		{"Busy tasks of applications", "none", "{{app}}", `sum by (app) (rate(millstream_app_cpu_seconds_total{…}[…]))`},
		{"Memory of applications", "bytes", "{{app}}", `sum by (app) (millstream_app_memory_bytes{…})`},
		{"State stores on disk", "bytes", "{{app}}", `sum by (app) (millstream_app_disk_bytes{…})`},
		{"Records of connectors", "cps", "{{connector}}", `sum by (connector) (rate(millstream_connect_records_total{…}[…]))`},
		{"Dead letters of connectors", "cps", "{{connector}}", `sum by (connector) (rate(millstream_connect_dead_letters_total{…}[…]))`},
		{"Connectors failing for", "s", "{{connector}}", `max by (connector) (millstream_connect_failing_seconds{…})`},
	}},
	{"Mirrors", []panel{
		{"Bytes copied", "Bps", "{{mirror}}", `sum by (mirror) (rate(millstream_mirror_copied_bytes_total{…}[…]))`},
		{"Lag of mirrors", "s", "{{mirror}}", `max by (mirror) (millstream_mirror_lag_seconds{…})`},
		{"Lag of mirrors in offsets", "none", "{{mirror}}", `sum by (mirror) (millstream_mirror_lag_records{…})`},
	}},
	{"Tiered storage", []panel{
		{"Local bytes, all replicas", "bytes", "{{topic}}", `topk(20, sum by (topic) (millstream_tiering_local_bytes{…}))`},
		{"Remote bytes", "bytes", "{{topic}}", `topk(20, sum by (topic) (millstream_tiering_remote_bytes{…}))`},
		{"Upload lag", "s", "{{topic}}", `topk(20, max by (topic) (millstream_tiering_upload_lag_seconds{…}))`},
		{"Object store requests", "reqps", "{{operation}}", `sum by (operation) (rate(millstream_objectstore_requests_total{…}[…]))`},
		{"Object store errors", "reqps", "{{operation}}", `sum by (operation) (rate(millstream_objectstore_errors_total{…}[…]))`},
		{"Object store traffic", "Bps", "{{operation}}", `sum by (operation) (rate(millstream_objectstore_bytes_total{…}[…]))`},
	}},
	{"Nodes", []panel{
		{"Free space for writes", "bytes", perNode, `millstream_store_free_bytes{…}`},
		{"Disk write, 99th percentile", "s", perNode,
			`histogram_quantile(0.99, sum by (instance, le) (rate(millstream_engine_group_seconds_bucket{…}[…])))`},
		{"Oldest open transaction", "s", perNode, `millstream_txn_oldest_open_seconds{…}`},
		{"CPUs in use", "none", perNode, `rate(process_cpu_seconds_total{…}[…])`},
		{"Memory", "bytes", perNode, `process_resident_memory_bytes{…}`},
		{"Actor restarts", "cps", "{{kind}}", `sum by (kind) (rate(millstream_actors_restarts_total{…}[…]))`},
	}},
}

// redAboveZero is used instead of a unit, for a count that is red above 0.
const redAboveZero = "trouble"

// gridWidth is the width of every Grafana dashboard.
const gridWidth = 24

type object = map[string]any

// Grafana returns a dashboard as JSON. Its data source is a variable, so it can be imported or provisioned as it is.
func Grafana() (string, error) {
	var panels []object
	y := 0
	add := func(p object, x, w, h int) {
		p["id"], p["gridPos"] = len(panels)+1, object{"x": x, "y": y, "w": w, "h": h}
		panels = append(panels, p)
	}
	for _, s := range sections {
		add(object{"type": "row", "title": s.title}, 0, gridWidth, 1)
		y++
		for i, p := range s.panels {
			w, h := 8, 8
			if p.legend == "" {
				w, h = 4, 4
			}
			x := i * w % gridWidth
			add(p.object(), x, w, h)
			if x+w == gridWidth || i == len(s.panels)-1 {
				y += h
			}
		}
	}
	nodes := variable("instance", "Node", `label_values(millstream_member_ready{job="$job"}, instance)`)
	nodes["multi"], nodes["includeAll"], nodes["allValue"] = true, true, ".*"
	nodes["current"] = object{"text": "All", "value": "$__all"}
	text, err := json.MarshalIndent(object{
		"uid": "millstream", "title": "Millstream", "tags": []string{"millstream"}, "schemaVersion": 39, "graphTooltip": 1,
		"refresh": "30s", "time": object{"from": "now-1h", "to": "now"}, "panels": panels,
		"templating": object{"list": []object{
			{"name": "source", "label": "Data source", "type": "datasource", "query": "prometheus"},
			variable("job", "Cluster", "label_values(millstream_member_ready, job)"), nodes,
		}},
	}, "", "  ")
	return string(text) + "\n", err
}

func source() object { return object{"type": "prometheus", "uid": "${source}"} }

// variable returns a dashboard variable whose values come from a query, refreshed when the time range changes.
func variable(name, label, query string) object {
	return object{"name": name, "label": label, "type": "query", "datasource": source(), "query": query, "refresh": 2, "sort": 1}
}

func (p panel) object() object {
	query := strings.NewReplacer("[…]", "[$__rate_interval]", "…", `job="$job", instance=~"$instance"`).Replace(p.query)
	target := object{"refId": "A", "datasource": source(), "expr": query}
	look := object{"unit": p.unit, "min": 0}
	o := object{"title": p.title, "datasource": source(), "targets": []object{target}, "fieldConfig": object{"defaults": look}}
	if p.legend != "" {
		o["type"], target["legendFormat"] = "timeseries", p.legend
		return o
	}
	steps := []object{{"color": "text", "value": nil}}
	if p.unit == redAboveZero {
		look["unit"], steps = "none", []object{{"color": "green", "value": nil}, {"color": "red", "value": 1}}
	}
	o["type"], target["instant"], look["thresholds"] = "stat", true, object{"mode": "absolute", "steps": steps}
	return o
}
