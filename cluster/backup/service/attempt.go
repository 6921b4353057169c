package service

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	stepTimeout  = 10 * time.Second
	briefTimeout = 3 * time.Second // to begin and to end, which must not wait long for a frozen node

	// patience is how long an operation tries to get under way. It covers an election, and the sessions of a dead coordinator.
	patience = 45 * time.Second
)

var retryBackoff = backoff.Policy{Min: 50 * time.Millisecond, Max: 3 * time.Second, Jitter: 0.5}

// attempt is the coordinator's side of the sessions of all nodes.
type attempt struct {
	*Service
	kind     kind
	id       uint64
	nodes    []record.MemberID
	progress backup.Progress

	pendingLosses []archive.OpenLoss // of all nodes, at the cut
}

// begin opens a session on each node that responds. It goes by ascending id, so one of two coordinators wins.
func (s *Service) begin(ctx context.Context, of kind, url string, rate int64) (*attempt, error) {
	a := &attempt{Service: s, kind: of, id: rand.Uint64()}
	for _, m := range s.Cluster.Table().MembersByID() {
		_, err := a.askNodes(ctx, []record.MemberID{m.ID}, briefTimeout, request{Step: stepBegin, URL: url, Rate: rate})
		switch code := fault.CodeOf(err); {
		case err == nil:
			a.nodes = append(a.nodes, m.ID)
		case code == fault.ThrottlingQuotaExceeded, code == fault.InvalidConfig:
			a.end(ctx)
			return nil, err
		}
	}
	return a, nil
}

// end also goes to the nodes that did not answer begin in time.
func (a *attempt) end(ctx context.Context) {
	var all []record.MemberID
	for id := range a.Cluster.Table().Members {
		all = append(all, id)
	}
	_, _ = a.askNodes(context.WithoutCancel(ctx), all, briefTimeout, request{Step: stepEnd}) // otherwise the sessions expire
}

func (a *attempt) askNodes(ctx context.Context, nodes []record.MemberID, timeout time.Duration, q request) ([]response, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	q.Kind, q.Session = a.kind, a.id
	encoded, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	responses := make([]response, len(nodes))
	for i, r := range a.Nodes.Ask(ctx, nodes, requestName, encoded) {
		if r.Err == nil {
			r.Err = json.Unmarshal(r.Report, &responses[i])
		}
		if r.Err != nil {
			return nil, fault.New(fault.CodeOf(r.Err), "node %d: %w", r.Member, r.Err)
		}
	}
	return responses, nil
}

// work starts a job on every node, and blocks until all are done or one fails.
func (a *attempt) work(ctx context.Context, job request, report func(backup.Progress)) error {
	if _, err := a.askNodes(ctx, a.nodes, stepTimeout, job); err != nil {
		return err
	}
	return backoff.Retry(ctx, pollBackoff, func() (running bool, _ error) {
		responses, err := a.askNodes(ctx, a.nodes, stepTimeout, request{Step: stepPoll})
		if err != nil {
			return false, err
		}
		var sum backup.Progress
		for _, r := range responses {
			sum.Partitions, sum.Done, sum.Bytes = sum.Partitions+r.Progress.Partitions, sum.Done+r.Progress.Done, sum.Bytes+r.Progress.Bytes
			running = running || !r.Done
			if sum.Retry == "" {
				sum.Retry = r.Progress.Retry
			}
		}
		if sum != a.progress {
			a.progress = sum
			report(sum)
		}
		return running, nil
	})
}

func orDiscard(report func(backup.Progress)) func(backup.Progress) {
	if report == nil {
		return func(backup.Progress) {}
	}
	return report
}
