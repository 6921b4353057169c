package observe

import (
	"encoding/json"
	"fmt"
	"maps"
	nethttp "net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/record"
)

// memberLabel is the label that names the node of a series in the cluster-wide metrics.
const memberLabel = "member"

var memberUp = describe("millstream_cluster_member_up", "1 if a node has reported its metrics for this scrape.", memberLabel)

// part is one node's contribution to the cluster-wide metrics.
type part struct {
	Families [][]byte // in protobuf
	Jobs     []jobreport.Copy
}

// Part encodes the metrics of this node and of the jobs that report to it, for Together on any node.
func (m *Metrics) Part(jobs []jobreport.Copy) ([]byte, error) {
	families, err := m.registry.Gather()
	if err != nil {
		scrapeLog{m.log}.Println(err) // the other metrics are still reported
	}
	p := part{Families: make([][]byte, len(families)), Jobs: jobs}
	for i, f := range families {
		if p.Families[i], err = proto.Marshal(f); err != nil {
			return nil, fmt.Errorf("write metric %s: %w", f.GetName(), err)
		}
	}
	return json.Marshal(p)
}

// Together serves a scrape from the Part of each node; nil stands for a node that has not reported.
func (m *Metrics) Together(parts map[record.MemberID][]byte) nethttp.Handler {
	all, own := families{}, extraCollector{up: map[record.MemberID]bool{}}
	for _, id := range slices.Sorted(maps.Keys(parts)) {
		theirs, jobs, err := readPart(parts[id])
		own.up[id], own.jobs = err == nil, append(own.jobs, jobs...)
		for _, f := range theirs {
			for _, series := range f.Metric {
				label(series, strconv.FormatUint(uint64(id), 10))
			}
			all.add(f)
		}
	}
	return promhttp.HandlerFor(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		r := prometheus.NewRegistry()
		r.MustRegister(own)
		added, err := r.Gather()
		for _, f := range added {
			all.add(f)
		}
		return slices.SortedFunc(maps.Values(all), func(x, y *dto.MetricFamily) int { return strings.Compare(x.GetName(), y.GetName()) }), err
	}), promhttp.HandlerOpts{ErrorLog: scrapeLog{m.log}, ErrorHandling: promhttp.ContinueOnError})
}

func readPart(text []byte) (all []*dto.MetricFamily, jobs []jobreport.Copy, err error) {
	var p part
	if err := json.Unmarshal(text, &p); err != nil {
		return nil, nil, err
	}
	for _, b := range p.Families {
		f := new(dto.MetricFamily)
		if err := proto.Unmarshal(b, f); err != nil {
			return nil, nil, err
		}
		all = append(all, f)
	}
	return all, p.Jobs, nil
}

// label adds the node's label to a series. An existing label of that name is renamed to exported_…, as Prometheus does.
func label(series *dto.Metric, member string) {
	named := func(name string) func(*dto.LabelPair) bool {
		return func(l *dto.LabelPair) bool { return l.GetName() == name }
	}
	if at := slices.IndexFunc(series.Label, named(memberLabel)); at >= 0 {
		name := "exported_" + memberLabel
		for slices.ContainsFunc(series.Label, named(name)) {
			name = "exported_" + name
		}
		series.Label[at].Name = &name
	}
	series.Label = append(series.Label, &dto.LabelPair{Name: proto.String(memberLabel), Value: &member})
	slices.SortFunc(series.Label, func(x, y *dto.LabelPair) int { return strings.Compare(x.GetName(), y.GetName()) })
}

// families holds metric families by name.
type families map[string]*dto.MetricFamily

// add merges a family into the one with the same name. Builds may differ: the first help text wins, and series of another type
// are dropped.
func (all families) add(f *dto.MetricFamily) {
	if have := all[f.GetName()]; have == nil {
		all[f.GetName()] = f
	} else if have.GetType() == f.GetType() {
		have.Metric = append(have.Metric, f.Metric...)
	}
}

// extraCollector emits the metrics that are served in addition to those of the nodes.
type extraCollector struct {
	up   map[record.MemberID]bool
	jobs []jobreport.Copy
}

// Describe implements prometheus.Collector. It describes nothing, which leaves the collector unchecked.
func (extraCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (b extraCollector) Collect(to chan<- prometheus.Metric) {
	for id, up := range b.up {
		told := 0.0
		if up {
			told = 1
		}
		sink(to).gauge(memberUp, told, strconv.FormatUint(uint64(id), 10))
	}
	for _, c := range jobreport.Running(b.jobs) {
		collectJob(to, c)
	}
}
