//go:build node || integration

package api_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/topology"
)

// scrape reads the metrics of all with the parser of Prometheus, and returns them as name{label=value,…}. No series may come twice.
func (d testNode) scrape() map[string]float64 {
	d.t.Helper()
	status, body := d.get("/metrics/cluster")
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(body))
	if status != http.StatusOK || err != nil {
		d.t.Fatalf("%d, %v: %.300s", status, err, body)
	}
	all := map[string]float64{}
	for name, f := range families {
		for _, m := range f.GetMetric() {
			var labels []string
			for _, l := range m.GetLabel() {
				labels = append(labels, l.GetName()+"="+l.GetValue())
			}
			series := name + "{" + strings.Join(labels, ",") + "}"
			if _, twice := all[series]; twice || !strings.Contains(series, "member=") && !strings.Contains(series, "instance=") {
				d.t.Errorf("%s is there twice, or is nobody's", series)
			}
			all[series] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	return all
}

// runJob runs an application in a host of its own. ended waits for the end of the run.
func (d testNode) runJob(c host.Config, name string) (h *host.Host, ended func() error) {
	c.Address, c.Dir = d.KafkaAddr(), d.t.TempDir()
	h, err := host.Open(d.ctx, c)
	check(d.t, err)
	ctx, stop := context.WithCancel(d.ctx)
	end, topo := make(chan error, 1), doubler(d.t, name)
	go func() { end <- h.Run(ctx, topo) }()
	d.t.Cleanup(func() {
		stop()
		check(d.t, h.Close())
	})
	return h, func() error { return <-end }
}

// Goal: a job that was told no more than the Kafka address shows in the metrics and the logs, also why it has ended, unless it is
// to keep to itself. Method: two jobs without a logger count a record, and fail at the next.
func TestJobsReport(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{Kafka: "127.0.0.1:0", DefaultPartitions: 1})
	check(t, client.SendPairs(d.ctx, d.Client(), topology.NewTopic[string, int64]("numbers", nil, nil), client.P("k", int64(1))))
	_, quietEnded := d.runJob(host.Config{NoReports: true}, "quiet")
	h, ended := d.runJob(host.Config{}, "doubler")
	h.Logger().Info("of the program", "k", "v")
	labels := fmt.Sprintf("app=doubler,instance=%d,job=doubler", h.ID())
	d.eventually("the figures of the job", func() bool {
		m := d.scrape()
		return m["millstream_app_output_records_total{"+labels+",topic=doubled}"] == 1 && m["millstream_job_tasks{"+labels+",state=running}"] == 1
	})
	d.sendNoNumber()
	if ended() == nil || quietEnded() == nil {
		t.Fatal("the jobs have not failed")
	}
	lines := d.logLines("app=doubler")
	if !slices.ContainsFunc(lines, isRejectedRecord) || d.says("app=doubler&contains=k%3Dv") != "of the program" ||
		!slices.ContainsFunc(lines, func(l logbuffer.Line) bool { return l.Message == "application stopped" && l.Attrs["err"] != "" }) ||
		lines[0].Instance != fmt.Sprint(uint64(h.ID())) {
		t.Errorf("of the job: %+v", lines)
	}
	if _, body := d.get("/metrics/cluster"); strings.Contains(body, "instance=") || d.says("app=quiet") != "" {
		t.Errorf("there are figures of jobs that have ended, or lines of the quiet one: %s", d.says("app=quiet"))
	}
	// A run may end before its first heartbeat.
	_, ended = d.runJob(host.Config{}, "doubler")
	if ended() == nil || d.says("app=doubler&contains=record+refused") != "record refused,record refused" {
		t.Errorf("of a second run: %+v", d.logLines("app=doubler"))
	}
}
