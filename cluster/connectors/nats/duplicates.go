package nats

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

// A stream drops a message whose id it knows. After a crash that is a repeat, but after a start from an older snapshot it is a new record
// at a used offset. So the sink reads the message that the stream has stored, and sends another record again with ~DIGEST in its id.
//
// Say 7, 8 and 9 are in flight, and the stream knows 7 and 8 from other records. It has stored 9 by then, so all three are sent again:
// 9, 7, 8, 9. That goes on until a window ends with an id that the stream did not know, so the last copies are in order.

const (
	getMessage = ".API.STREAM.MSG.GET."
	// Lookups must not take so long that the stream forgets the ids of the remaining repeats.
	maxLookups    = 64
	lookupTimeout = 10 * time.Second
)

type duplicates struct {
	lookupCtx  context.Context // ends when the server denies or ignores a lookup
	endLookups context.CancelFunc
	resending  map[connect.Partition]bool
	logged     map[connect.Partition]bool
}

func newDuplicates(ctx context.Context) duplicates {
	d := duplicates{resending: map[connect.Partition]bool{}, logged: map[connect.Partition]bool{}}
	d.lookupCtx, d.endLookups = context.WithCancel(ctx)
	return d
}

// verdict says what a stream has stored under a message's id.
type verdict uint8

const (
	sameRecord verdict = iota
	otherRecord
	unknownRecord
)

// failed gets the errors of the connection. A user may be allowed to publish only.
func (s *sink) failed(err error) {
	if errors.Is(err, natsgo.ErrPermissionViolation) && strings.Contains(strings.ToUpper(err.Error()), getMessage) {
		s.endLookups()
	} else {
		s.end(err)
	}
}

// settle returns when each record of a window is stored, rejected or warned of.
func (s *sink) settle(window []inFlight, refused *connect.Refused) error {
	err := s.await(window, refused)
	if err != nil || len(s.resending) == 0 && !slices.ContainsFunc(window, inFlight.isDuplicate) {
		return err
	}
	verdicts := s.compareAll(window)
	if err := context.Cause(s.connCtx); err != nil {
		return fmt.Errorf("look up duplicates: %w", err)
	}
	var again []inFlight
	for i, m := range window {
		if at := m.record.Place; m.ack != nil && (verdicts[i] == otherRecord || s.resending[at.Partition]) {
			s.resending[at.Partition], again = true, append(again, m)
			s.warn(at, "the stream knows the ids of new records of topic %s, as after a start from an older snapshot, so they were sent "+
				"again with longer ids: check the stream for repeated records, and check all other connectors too")
		} else if verdicts[i] == unknownRecord {
			s.warn(at, "the stream has dropped records of topic %s as duplicates of messages that are gone, or that the user may not read "+
				"with $JS"+getMessage+"*. That is right after a crash. After a start from an older snapshot they are new: set the "+
				"connector's offsets to those in the node's log")
		}
	}
	for i, m := range again {
		s.resending[m.record.Place.Partition] = m.isDuplicate()
		sent := m.answer.Msg()
		longer := &natsgo.Msg{Subject: sent.Subject, Data: sent.Data, Header: maps.Clone(sent.Header)}
		longer.Header.Set(jetstream.MsgIDHeader, s.id(m.record)+"~"+m.record.Digest)
		if again[i].answer, err = s.js.PublishMsgAsync(longer, jetstream.WithRetryAttempts(0)); err != nil {
			return fmt.Errorf("publish: %w", err)
		}
	}
	maps.DeleteFunc(s.resending, func(_ connect.Partition, goesOn bool) bool { return !goesOn })
	return s.await(again, refused)
}

func (m inFlight) isDuplicate() bool { return m.ack != nil && m.ack.Duplicate }

func (s *sink) warn(at connect.Place, format string) {
	if !s.logged[at.Partition] {
		s.logged[at.Partition] = true
		s.task.Logger.Warn("stream has dropped a message that may be new", "topic", at.Topic, "partition", at.Number, "offset", at.Offset)
	}
	warning := fmt.Sprintf(format, at.Topic)
	s.losses.Add(s.task.Now(), warning, warning)
}

func (s *sink) compareAll(window []inFlight) []verdict {
	verdicts := make([]verdict, len(window))
	var lookups sync.WaitGroup
	for first := range min(maxLookups, len(window)) {
		lookups.Go(func() {
			for i := first; i < len(window); i += maxLookups {
				if m := window[i]; m.isDuplicate() && !s.resending[m.record.Place.Partition] {
					verdicts[i] = s.compare(m.answer.Msg(), m.ack)
				}
			}
		})
	}
	lookups.Wait()
	return verdicts
}

// compare does without jetstream.Stream, which would also need the permission for the stream's info.
func (s *sink) compare(sent *natsgo.Msg, ack *jetstream.PubAck) verdict {
	ctx, cancel := context.WithTimeout(s.lookupCtx, lookupTimeout)
	defer cancel()
	subject := strings.TrimSuffix("$JS."+ack.Domain, ".") + getMessage + ack.Stream
	reply, err := s.client.RequestWithContext(ctx, subject, fmt.Appendf(nil, `{"seq":%d}`, ack.Sequence))
	if err != nil {
		s.endLookups()
		return unknownRecord
	}
	var stored struct{ Message struct{ Hdrs, Data []byte } }
	_ = json.Unmarshal(reply.Data, &stored) // an error has no headers
	header, err := natsgo.DecodeHeadersMsg(stored.Message.Hdrs)
	switch digest := header.Get(messages.DigestHeader); {
	case err != nil:
		return unknownRecord
	case digest == "" && bytes.Equal(stored.Message.Data, sent.Data): // from 0.3.0
		return sameRecord
	case digest != "" && digest == sent.Header.Get(messages.DigestHeader):
		return sameRecord
	}
	return otherRecord
}
