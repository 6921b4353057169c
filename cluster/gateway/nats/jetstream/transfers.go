package jetstream

// Backups and restores outlast their request. Each runs on a goroutine of its own, and gets its client's messages through a subject with
// a random name: the acknowledgements of a backup's chunks, or the chunks of a restore.

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/nats"
)

const (
	transferPrefix = "$JS.SNAPSHOT."
	// transferBytes is about the most memory that a backup or a restore takes, and maxTransfers how many a node runs.
	transferBytes = 16 << 20
	maxTransfers  = 8
	// transferTimeout is how long either waits for its client.
	transferTimeout = 15 * time.Second
)

var errClientGone = errors.New("the client has disconnected")

// transfer is a running backup or restore.
type transfer struct {
	subject string
	ctx     context.Context // it ends with the client's connection, or with the service
	// receive gets a message to the subject, with what follows it. It runs on the reader of any connection.
	receive func(from *session, rest string, m *nats.Message)
}

// transferSlot is a key of Service.transfers that stands for one of the transfers that a client, or with "" the node, may run.
type transferSlot struct {
	client string
	number int64
}

// claimSlot returns nil if all slots are taken.
func (s *Service) claimSlot(client string, slots int64) any {
	for n := range slots {
		if _, taken := s.transfers.LoadOrStore(transferSlot{client, n}, nil); !taken {
			return transferSlot{client, n}
		}
	}
	return nil
}

// startTransfer gives t its subject and context, and runs it. A client gets at most half of the node's transfers. What run returns is
// called when the client could start the next one.
func (s *Service) startTransfer(r *request, t *transfer, run func() (respond func())) error {
	most := fitted(s.responses, transferBytes, maxTransfers)
	ofClient := s.claimSlot("of "+clientName(r.who), max(most/2, 1))
	var ofNode any
	if ofClient != nil {
		ofNode = s.claimSlot("", most)
	}
	if ofNode == nil {
		s.transfers.Delete(ofClient)
		return errTooManyRequests.withText("%s: a node runs %d backups and restores at a time, and %d for one client; wait for one to end",
			errTooManyRequests.Description, most, max(most/2, 1))
	}
	id := rand.Text()
	ctx, cancel := context.WithCancelCause(context.Background())
	t.subject, t.ctx = transferPrefix+id, ctx
	s.transfers.Store(id, t)
	release := func() {
		s.transfers.Delete(ofClient)
		s.transfers.Delete(ofNode)
	}
	end := func() {
		cancel(errUnavailable)
		s.transfers.Delete(id)
	}
	watch := func() {
		select {
		case <-r.session.client.Gone():
			cancel(errClientGone)
		case <-s.closing:
			cancel(errUnavailable)
		case <-ctx.Done():
		}
	}
	whole := func() {
		defer end()
		respond := run()
		release()
		respond()
	}
	if !s.spawn(watch) || !s.spawn(whole) {
		release()
		end()
		return errUnavailable
	}
	return nil
}

// serveTransfer passes on a message whose subject begins with transferPrefix.
func (c *session) serveTransfer(m *nats.Message) bool {
	id, rest, _ := strings.Cut(string(m.Subject[len(transferPrefix):]), ".")
	t, running := c.s.transfers.Load(id)
	if running {
		t.(*transfer).receive(c, rest, m)
	}
	return running
}
