package sampler

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/jobs"
	"github.com/millstream-io/millstream/cluster/internal/streams"
)

// Goal: health names a pause that nobody has requested, and no other. Method: one report of each kind.
func TestPauseChecks(t *testing.T) {
	job := jobs.Sampled{Report: app.Report{Name: "job", Paused: true, PauseReason: "its input has grown"}}
	l := &Sampler{c: Config{Jobs: func() []jobs.Sampled { return []jobs.Sampled{job} }}}
	checks := pauseChecks(l.pausedHere([]app.Report{{Name: "requested", Paused: true}}), false)
	if len(checks) != 1 || !strings.Contains(checks[0].Says, "its input has grown") || !strings.Contains(checks[0].Remedy, "app reset job") {
		t.Errorf("%+v", checks)
	}
}

// Goal: a queue is one line for all its partitions, if the caller sees its topic. Method: two of them, of which one has no exact count,
// and a hidden topic.
func TestMissedChecks(t *testing.T) {
	checks := missedChecks([]streams.Missed{
		{Topic: "mails", Queue: "senders", Group: "senders", Records: 2, UpperBound: true},
		{Topic: "mails", Queue: "senders", Group: "senders", Records: 3},
		{Topic: "payroll", Queue: "clerks", Records: 9},
	}, func() []broker.Topic { return []broker.Topic{{Name: "mails"}} })
	if len(checks) != 2 || !strings.HasSuffix(checks[1].Says, "not listed: 1") ||
		!strings.HasPrefix(checks[0].Says, "share group senders has missed up to 5 records of topic mails") {
		t.Errorf("%+v", checks)
	}
}
