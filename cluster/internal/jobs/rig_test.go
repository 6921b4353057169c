package jobs

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
)

// rig is a coordinator whose clock and metadata belong to the test.
type rig struct {
	*Service
	t     testing.TB
	table *placement.Table
	clock atomic.Int64
	term  uint64
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t, table: &placement.Table{Definitions: map[string][]definition.Definition{}}, term: 1}
	r.Service = NewService(Config{
		Table: func() *placement.Table { return r.table }, Define: r.define, Logger: slog.New(slog.DiscardHandler),
		Coordinates: func(string) (uint64, error) { return r.term, nil }, Reserved: func(name string) bool { return name == "on-nodes" },
		Now: func() time.Time { return time.Unix(1_800_000_000, r.clock.Load()) },
	})
	return r
}

func (r *rig) define(_ context.Context, changes []definition.Change) error {
	all := r.table.Definitions[definitionKind]
	for _, c := range changes {
		if all = slices.DeleteFunc(all, func(d definition.Definition) bool { return d.Name == c.Name }); !c.Drop {
			all = append(all, c.Definition)
		}
		if len(c.Body) > maxEntryBytes {
			r.t.Errorf("an entry of %d bytes", len(c.Body))
		}
	}
	slices.SortFunc(all, func(a, b definition.Definition) int { return strings.Compare(a.Name, b.Name) })
	r.table.Definitions[definitionKind] = all
	return meta.CheckDefinitions(changes)
}

// pass lets time pass, and stores the entries.
func (r *rig) pass(d time.Duration) {
	r.clock.Add(int64(d))
	r.must(r.reconcile(context.Background(), r.names()))
}

func (r *rig) must(err error) {
	if r.t.Helper(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) encode(v any) []byte {
	text, err := json.Marshal(v)
	r.must(err)
	return text
}

// process is a job instance. Its user may use the topics that begin with the user's name.
type process struct {
	*rig
	user, job string
	id        record.MemberID
}

func (r *rig) process(job string, id record.MemberID) process { return process{r, job, job, id} }

func (p process) sender() jobreport.Sender {
	return jobreport.Sender{User: p.user, May: func(_ access.Operation, topic string) bool { return strings.HasPrefix(topic, p.user) }}
}

func (p process) exchange(m jobreport.Message, done func(jobreport.Response)) (disconnected func()) {
	m.Instance = p.id
	return p.Exchange(p.sender(), p.job, p.encode(m), func(text []byte) {
		var r jobreport.Response
		p.must(json.Unmarshal(text, &r))
		done(r)
	})
}

// post sends a message that is not a poll.
func (p process) post(m jobreport.Message) (err error) {
	p.exchange(m, func(r jobreport.Response) { err = jobreport.Err(r.Error) })
	return err
}

func (p process) tell(s jobreport.Status) error {
	return p.post(jobreport.Message{Status: p.encode(s)})
}

// running is the status of an instance of a job with two tasks.
func (p process) running(epoch uint64, tasks ...string) jobreport.Status {
	s := jobreport.Status{Subs: []placement.Sub{{Tasks: 2, Inputs: []string{p.job + ".in"}, Stores: []placement.Store{{Name: "rows"}}}}}
	s.Report.Inputs = []app.Traffic{{Topic: p.job + ".in"}}
	for _, name := range tasks {
		s.Report.Tasks = append(s.Report.Tasks, app.Task{Task: name, State: app.TaskRunning, Epoch: epoch, Member: p.id})
	}
	return s
}

// serveOnce polls, and replies at once to what comes.
func (p process) serveOnce(reply func(jobreport.Command) []byte) {
	p.exchange(jobreport.Message{}, func(r jobreport.Response) {
		for _, c := range r.Commands {
			p.must(p.post(jobreport.Message{ReplyTo: c.ID, Reply: reply(c)}))
		}
	})
}

// wantShown compares the states of a job and of its tasks.
func (r *rig) wantShown(name, want string) {
	r.t.Helper()
	got := "unlisted"
	if is := r.listing()[name]; is != nil {
		got = is.Job.State
		for _, t := range is.Tasks {
			got += " " + string(t.State)
		}
	}
	if _, stored := r.table.Definition(definitionKind, name); got != want || stored != (want != "unlisted") {
		r.t.Errorf("%s is %q, want %q; stored: %t", name, got, want, stored)
	}
}
