package service

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

// sessionLease is how long a session outlives the last request of its coordinator.
const sessionLease = 20 * time.Second

// session is this node's share of one attempt. Its goroutine runs at most one job, and cleans up when the session ends.
type session struct {
	*Service
	id       uint64
	store    objectstore.Store
	transfer *archive.Transfer
	lease    *time.Timer
	cancel   context.CancelFunc

	job    chan archive.Job
	done   chan struct{} // closed when the job has returned err
	err    error
	closed chan struct{}

	pinsMu   sync.Mutex
	pins     []*pin
	released bool
}

// serve handles a request of a coordinator.
func (s *Service) serve(ctx context.Context, encoded []byte) ([]byte, error) {
	var q request
	if err := json.Unmarshal(encoded, &q); err != nil {
		return nil, fault.New(fault.InvalidRequest, "decode a request of a backup: %w", err)
	}
	session, err := s.session(q)
	if err != nil {
		return nil, err
	}
	r, err := session.handle(ctx, q)
	if err != nil {
		// The link keeps only the innermost fault of an error, without the partition that wraps it.
		return nil, fault.New(fault.CodeOf(err), "%w", err)
	}
	return json.Marshal(r)
}

// session finds or begins the session of a request.
func (s *Service) session(q request) (*session, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch current := s.sessions[q.Kind]; {
	case s.ctx.Err() != nil:
		return nil, errClosing
	case current != nil && current.id == q.Session:
		current.lease.Reset(sessionLease)
		return current, nil
	case q.Step != stepBegin:
		return nil, fault.New(fault.ConditionFailed, "its share of the %s has expired, or the node has restarted", q.Kind)
	case current != nil:
		return nil, fault.New(fault.ThrottlingQuotaExceeded, "another %s is running", q.Kind).WithHint("wait until it has ended")
	}
	store, err := s.Opener.Open(q.URL)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(s.ctx)
	n := &session{
		Service: s, id: q.Session, store: store, transfer: archive.NewTransfer(q.Rate, nil), cancel: cancel,
		lease: time.AfterFunc(sessionLease, cancel), job: make(chan archive.Job, 1), done: make(chan struct{}), closed: make(chan struct{}),
	}
	n.transfer.Memory = s.Memory
	s.sessions[q.Kind] = n
	s.running.Go(func() { n.run(ctx, q.Kind) })
	return n, nil
}

func (s *session) run(ctx context.Context, of kind) {
	select {
	case job := <-s.job:
		s.err = job(ctx)
		close(s.done)
	case <-ctx.Done():
	}
	s.unpinAll()
	<-ctx.Done()
	s.lease.Stop()
	_ = s.store.Close() // it only releases connections
	s.mu.Lock()
	delete(s.sessions, of)
	s.mu.Unlock()
	close(s.closed)
}

func (s *session) handle(ctx context.Context, q request) (r response, err error) {
	switch q.Step {
	case stepBegin:
	case stepHold:
		s.hold(ctx)
		r.PendingLosses = archive.OpenLosses(s.OwnLosses()) // one that has left the file by now is in the cut of the metadata
	case stepTake:
		return s.take(ctx)
	case stepUpload:
		err = s.start(func(ctx context.Context) error { return s.upload(ctx, q.Upload) })
	case stepDownload:
		err = s.start(func(ctx context.Context) error { return s.download(ctx, q.Download) })
	case stepPoll:
		select {
		case <-s.done:
			r.Done, err = true, s.err
		default:
			err = s.checkRoom()
		}
		r.Progress = s.transfer.Progress()
	case stepEnd:
		s.cancel()
		select {
		case <-s.closed:
		case <-ctx.Done():
		}
	default:
		err = fault.New(fault.UnsupportedVersion, "this build has no step %.40q", q.Step)
	}
	return r, err
}

func (s *session) start(job archive.Job) error {
	select {
	case s.job <- job:
		return nil
	default:
		return fmt.Errorf("session %x has a job already", s.id)
	}
}
