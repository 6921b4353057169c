package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The fan-out requests between nodes.
const (
	listRequest    = "jobs"        // has no body; the response is a listing
	commandRequest = "job-command" // a forwarded; the response is a jobreport.Reply
)

const (
	// failoverTime is how long a request waits for a job's group to get a coordinator.
	failoverTime = 5 * time.Second
	retryPause   = 100 * time.Millisecond
)

// listing has the reports of a coordinator's jobs by name. That of a job that has just been stopped is nil.
type listing map[string]*app.Report

// forwarded is a request for a job's coordinator: to forget the job, or else a command.
type forwarded struct {
	Job     string            `json:"job"`
	Forget  bool              `json:"forget,omitempty"`
	Command jobreport.Command `json:"command,omitzero"`
}

// Offer serves this coordinator's jobs to the Ports of all nodes.
func (s *Service) Offer(nodes *fanout.Registry) {
	nodes.Offer(listRequest, func(context.Context, []byte) ([]byte, error) { return json.Marshal(s.listing()) })
	nodes.OfferWaiting(commandRequest, func(ctx context.Context, request []byte) ([]byte, error) {
		var q forwarded
		if err := json.Unmarshal(request, &q); err != nil {
			return nil, fmt.Errorf("decode a command for a job: %w", err)
		}
		if q.Forget {
			return []byte("{}"), s.forget(ctx, q.Job)
		}
		reply, err := s.execute(ctx, q.Job, q.Command)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	})
}

func (s *Service) listing() listing {
	all := listing{}
	for _, name := range s.names() {
		if j, e, err := s.find(name); err == nil {
			all[name] = new(s.report(j, e, false))
		} else if fault.CodeOf(err) == fault.UnknownApp {
			all[name] = nil
		}
	}
	return all
}

// jobs reports all jobs of the cluster, ascending by name. One whose coordinator does not respond is shown by its entry.
func (p *Port) jobs() (all []app.Report) {
	if len(p.Table().Definitions[definitionKind]) == 0 {
		return nil
	}
	reported := listing{}
	for _, r := range p.nodes.AskAll(context.Background(), listRequest, nil) {
		if r.Err == nil {
			_ = json.Unmarshal(r.Report, &reported) // the entries stand in for what is missing
		}
	}
	t := p.Table()
	for _, d := range t.Definitions[definitionKind] {
		switch r, known := reported[d.Name]; {
		case p.reserved(d.Name):
		case !known:
			e, _ := storedEntry(t, d.Name)
			all = append(all, e.report(d.Name))
		case r != nil:
			all = append(all, *r)
		}
	}
	return all
}

func (p *Port) command(ctx context.Context, name string, c jobreport.Command) (jobreport.Reply, error) {
	return p.forward(ctx, forwarded{Job: name, Command: c})
}

// forward sends a request to a job's coordinator, and follows a failover. All requests are idempotent.
func (p *Port) forward(ctx context.Context, q forwarded) (reply jobreport.Reply, err error) {
	ctx, cancel := bounded(ctx)
	defer cancel()
	request, _ := json.Marshal(q) // commands have no floats
	for began := time.Now(); ; {
		r := p.askCoordinator(ctx, q.Job, request)
		switch fault.CodeOf(r.Err) {
		case fault.None:
			err = json.Unmarshal(r.Report, &reply)
			return reply, err
		case fault.NotCoordinator, fault.CoordinatorNotAvailable, fault.CoordinatorLoadInProgress, fault.Unreachable, fault.Closing:
			if time.Since(began) > failoverTime || backoff.Sleep(ctx, retryPause) != nil {
				return reply, notRunning("job %q has no coordinator: %v", q.Job, r.Err)
			}
		default:
			return reply, r.Err
		}
	}
}

func (p *Port) askCoordinator(ctx context.Context, name string, request []byte) fanout.Response {
	at, err := broker.Await(ctx, func(done func(broker.Coordinated)) {
		p.Coordinator(broker.Who{}, name, p.now().Add(failoverTime), done)
	})
	if err = cmp.Or(err, at.Err); err != nil {
		return fanout.Response{Err: err}
	}
	return p.nodes.Ask(ctx, []record.MemberID{at.Member}, commandRequest, request)[0]
}

// bounded gives a context a deadline if it has none.
func bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, requestTimeout)
}
