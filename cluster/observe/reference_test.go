package observe

import (
	"cmp"
	"io/fs"
	"maps"
	nethttp "net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/observe/appmetrics"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/tests/reference"
)

// The page is made from three sources, which check each other:
//
//   - A registry describes its metrics, also those without a series yet. That gives names, labels and help.
//   - A scrape gives the types. Its snapshots have every field set, so that metrics of features that are not in use appear too. Only a
//     counter may be missing from it, since its name ends in _total.
//   - The source has the name of every metric as a string. The page must have exactly these.

const repository = "../.."

// Goal: the reference has every metric that a node or a job can export, and the alert rules. Method: see above.
func TestReferenceOfMetrics(t *testing.T) {
	all := exportedMetrics(t)
	for _, problem := range all.problems(metricNamesInSource(t)) {
		t.Error(problem)
	}
	p := reference.New("Metrics", "cluster/observe and cmd/millstream/deploy/rules.yaml")
	p.Paragraph(`This page lists the Prometheus metrics and the [alert rules](#alert-rules). Many series appear only once their
feature is used.
[Logs and metrics](../operate/logs-and-metrics.md) explains how to collect them, and [Operating](../operate/operating.md)
how to read them.`)
	p.Table("source, served at", [][]string{
		{"node", "`/metrics` of a node's HTTP listener, and `/metrics/cluster` with the node's id in the label `member`"},
		{"job", "the [job's](../process/jobs.md) own route"},
		{"cluster", "`/metrics/cluster` of any node. The series that jobs report there also have the labels `job` and `instance`"},
	})
	p.Paragraph("Nodes and jobs also export the usual `go_` and `process_` metrics. The label `door` names a " +
		"listener. Label values are bounded:\n" +
		"beyond the [limits](limits.md#metrics), series are summed under `(other)`.")
	bySection := map[string][][]string{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m, area := all[name], strings.Split(name, "_")[1]
		i := slices.IndexFunc(metricSections, func(s metricSection) bool { return slices.Contains(strings.Fields(s.areas), area) })
		if i < 0 {
			t.Fatalf("metricSections has no section for %s", name)
		}
		bySection[metricSections[i].title] = append(bySection[metricSections[i].title],
			[]string{reference.Code(name), m.kind, reference.Code(m.labels...), strings.Join(m.sources, ", "), reference.Text(m.help)})
	}
	for _, s := range metricSections {
		p.Heading(2, s.title)
		p.Table("metric, type, labels, source, meaning", bySection[s.title])
	}
	writeAlertRules(t, p)
	p.Keep(t, repository+"/docs/reference/metrics.md")
}

// metricSection has the metrics whose names have one of the areas as their second word.
type metricSection struct{ title, areas string }

var metricSections = []metricSection{
	{"Cluster and nodes", "cluster member build"}, {"Memory", "memory"}, {"Disk", "store engine"}, {"Partitions", "partition"},
	{"Tiered storage and backups", "tiering objectstore backup"}, {"Consumer groups and transactions", "group txn"},
	{"Streams and queues", "stream queue share"}, {"Listeners", "kafka grpc nats postgres http"}, {"Security", "security"},
	{"Applications, jobs and workers", "app job worker calls"}, {"Tasks and state stores", "task state query"},
	{"Connectors and mirrors", "connect iceberg mirror"}, {"The node's internal actors", "actors"},
}

type metric struct {
	kind, help      string
	labels, sources []string
}

// catalog has the project's own metrics by name.
type catalog map[string]*metric

func exportedMetrics(t *testing.T) catalog {
	all := catalog{}
	m := New(Options{Tiering: filled[Tiering], Memory: filled[memory.Report], Snapshot: fullSnapshot})
	all.describe(t, "node", m.registry)
	all.scrape(t, "node", m.Handler())
	all.scrape(t, "node", busy(3, Options{}).Handler())

	counters := prometheus.NewRegistry()
	appmetrics.New(counters)
	all.describe(t, "job", counters)
	job, handler := appmetrics.ForJob(filled[appmetrics.JobSnapshot])
	job.QueriedRow("a", true, nil)
	all.scrape(t, "job", handler)

	reported := prometheus.NewRegistry()
	reported.MustRegister(prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
		sink(to).gauge(memberUp, 1, "1")
		collectJob(to, filled[jobreport.Copy]())
	}))
	all.scrape(t, "cluster", (&Metrics{registry: reported, log: m.log}).Handler())
	for name, m := range all {
		if m.kind == "" && strings.HasSuffix(name, "_total") {
			m.kind = "counter"
		}
	}
	return all
}

// fullSnapshot makes a node export all of its gauges.
func fullSnapshot() Snapshot {
	s := filled[Snapshot]()
	s.Partitions, s.States = partitionsOf("t", 2), statesOf(1)
	s.Lags = append(s.Lags, Lag{Group: "g", Kind: "classic"})
	s.Connectors[0].LastRecord, s.Connectors[0].Figures["kept_bytes"] = time.Unix(1, 0), 1
	return s
}

// filled returns a value whose exported numbers, strings and booleans are not zero, with one element in each slice and map.
func filled[T any]() (value T) {
	fill(reflect.ValueOf(&value).Elem(), 8)
	return value
}

func fill(v reflect.Value, depth int) {
	switch kind := v.Kind(); {
	case depth == 0 || !v.CanSet():
	case v.CanInt(), v.CanUint(), v.CanFloat():
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	case kind == reflect.String:
		v.SetString("a")
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), depth-1)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), depth-1)
	case kind == reflect.Map:
		key, element := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key, depth-1)
		fill(element, depth-1)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, element)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i), depth-1)
		}
	}
}

// add records that a source has a metric. The first help and labels stay.
func (c catalog) add(source, name, help string, labels []string) *metric {
	m := cmp.Or(c[name], &metric{help: help})
	if m.labels == nil {
		m.labels = labels
	}
	if !slices.Contains(m.sources, source) {
		m.sources = append(m.sources, source)
	}
	if strings.HasPrefix(name, "millstream_") {
		c[name] = m
	}
	return m
}

// description matches the text of a prometheus.Desc, which has no getters.
var description = regexp.MustCompile(`fqName: "(\w+)", help: ("(?:[^"\\]|\\.)*"), .*variableLabels: \{(.*)\}\}$`)

func (c catalog) describe(t *testing.T, source string, r *prometheus.Registry) {
	descriptions := make(chan *prometheus.Desc, 10_000)
	r.Describe(descriptions)
	close(descriptions)
	for d := range descriptions {
		m := description.FindStringSubmatch(d.String())
		if m == nil {
			t.Fatalf("cannot read %s", d)
		}
		help, _ := strconv.Unquote(m[2]) // the pattern has matched a quoted string
		c.add(source, m[1], help, slices.Collect(strings.FieldsSeq(strings.ReplaceAll(m[3], ",", " "))))
	}
}

func (c catalog) scrape(t *testing.T, source string, h nethttp.Handler) {
	response := httptest.NewRecorder()
	h.ServeHTTP(response, httptest.NewRequest("GET", "/metrics", nil))
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	for name, f := range families {
		var labels []string
		for _, l := range f.GetMetric()[0].GetLabel() {
			if l.GetName() != "job" && l.GetName() != "instance" {
				labels = append(labels, l.GetName())
			}
		}
		c.add(source, name, f.GetHelp(), labels).kind = strings.ToLower(f.GetType().String())
	}
}

// problems compares the catalog with the names in the source, and checks the types.
func (c catalog) problems(inSource []string) (all []string) {
	for _, name := range inSource {
		if c[name] == nil {
			all = append(all, name+" is in the source, but exportedMetrics does not find it")
		}
	}
	for name, m := range c {
		switch {
		case !slices.Contains(inSource, name):
			all = append(all, name+" is not a string in the source, so the list of metrics cannot be proved complete")
		case m.kind == "":
			all = append(all, name+" has no series, so its type is unknown: give it one in fullSnapshot or busy")
		case (m.kind == "counter") != strings.HasSuffix(name, "_total"):
			all = append(all, name+": counters, and only they, end in _total")
		}
	}
	return all
}

// metricNamesInSource searches all files of the product that use the Prometheus library or are in this folder.
func metricNamesInSource(t *testing.T) (names []string) {
	literal := regexp.MustCompile(`"(millstream_\w+)"`)
	for _, folder := range []string{"proto", "state", "partition", "topology", "actors", "cluster", "cmd/millstream"} {
		err := filepath.WalkDir(filepath.Join(repository, folder), func(file string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
				return err
			}
			text, err := os.ReadFile(file)
			if strings.Contains(filepath.ToSlash(file), "/cluster/observe/") || strings.Contains(string(text), "prometheus/client_golang") {
				for _, m := range literal.FindAllSubmatch(text, -1) {
					names = append(names, string(m[1]))
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return names
}

// Goal: the check of completeness finds each kind of gap. Method: catalogs with one fault each, and one without.
func TestReferenceNegativeControlMetrics(t *testing.T) {
	inSource := []string{"a", "b_total"}
	if problems := (catalog{"a": {kind: "gauge"}, "b_total": {kind: "counter"}}).problems(inSource); problems != nil {
		t.Error(problems)
	}
	for fault, c := range map[string]catalog{
		"a missing metric": {"a": {kind: "gauge"}},
		"a computed name":  {"a": {kind: "gauge"}, "b_total": {kind: "counter"}, "c": {kind: "gauge"}},
		"an unknown type":  {"a": {}, "b_total": {kind: "counter"}},
		"a wrong type":     {"a": {kind: "gauge"}, "b_total": {kind: "gauge"}},
	} {
		if problems := c.problems(inSource); len(problems) != 1 {
			t.Errorf("%s: %q", fault, problems)
		}
	}
}

// placeholder matches a label or the value in the text of an alert.
var placeholder = regexp.MustCompile(`\{\{ \$(?:labels\.)?(\w+)[^}]*\}\}`)

func writeAlertRules(t *testing.T, p *reference.Page) {
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr, For    string
				Labels, Annotations map[string]string
			}
		}
	}
	text, err := os.ReadFile(repository + "/cmd/millstream/deploy/rules.yaml")
	if err == nil {
		err = yaml.Unmarshal(text, &file)
	}
	if err != nil {
		t.Fatal(err)
	}
	p.Heading(2, "Alert rules")
	p.Paragraph("`millstream gen prometheus-rules` prints these rules. [Deploying](../operate/deploying.md) shows how to load them.")
	var rows [][]string
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			meaning := placeholder.ReplaceAllString(r.Annotations["summary"]+" "+r.Annotations["description"], "{$1}")
			rows = append(rows, []string{r.Alert, r.Labels["severity"], reference.Code(r.Expr), r.For, reference.Text(meaning)})
		}
	}
	p.Table("alert, severity, condition, for, meaning and remedy", rows)
}
