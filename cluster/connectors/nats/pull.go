package nats

import (
	"errors"
	"fmt"
	"strings"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
)

// Bounds of one pull.
const (
	pullBytes    = 8 << 20
	pullMessages = 1_000_000
	pullTime     = 30 * time.Second
)

// puller fetches messages from a consumer, one pull request after another. The client's own puller would treat each message with
// a Status header and no payload as a status from the server, and never get past it. If the end of a pull is lost, the idle
// consumer expires, which ends the task attempt.
type puller struct {
	client       *natsgo.Conn
	inbox        *messages.Inbox[stored]
	ask, answers string // subjects
	bytes        int    // of a pull

	left      int // bytes remaining in this pull
	delivered uint64
}

// startPulling fills the inbox until that fails or the connection ends.
func startPulling(client *natsgo.Conn, consumer *jetstream.ConsumerInfo, inbox *messages.Inbox[stored]) error {
	p := &puller{
		client: client, inbox: inbox, bytes: max(pullBytes, 4*int(client.MaxPayload())), answers: client.NewInbox(),
		ask: jetstream.DefaultAPIPrefix + "CONSUMER.MSG.NEXT." + consumer.Stream + "." + consumer.Name,
	}
	if _, err := client.Subscribe(p.answers, func(m *natsgo.Msg) {
		if err := p.receive(m); err != nil {
			inbox.Fail(fmt.Errorf("read stream %s: %w", consumer.Stream, err))
		}
	}); err != nil {
		return err
	}
	return p.pull()
}

func (p *puller) pull() error {
	p.left = p.bytes
	request := fmt.Appendf(nil, `{"batch":%d,"max_bytes":%d,"expires":%d}`, pullMessages, p.bytes, pullTime.Nanoseconds())
	return p.client.PublishRequest(p.ask, p.answers, request)
}

// receive recognizes a stream's message by its acknowledgement subject, which the server's status messages lack.
func (p *puller) receive(m *natsgo.Msg) error {
	if m.Reply == "" {
		status, why := m.Header.Get("Status"), m.Header.Get("Description")
		if status == "408" || status == "409" && (strings.Contains(why, "Size Exceeds MaxBytes") || why == "Batch Completed") {
			return p.pull()
		}
		return fmt.Errorf("the server ends a pull with %s %s", status, why)
	}
	meta, err := m.Metadata()
	p.delivered++
	if err != nil || meta.Sequence.Consumer != p.delivered {
		return errors.New("a message got lost on its way, and has to be asked for again")
	}
	p.inbox.Put(stored{jetstream.RawStreamMsg{
		Subject: m.Subject, Sequence: meta.Sequence.Stream, Header: m.Header, Data: m.Data, Time: meta.Timestamp,
	}, meta.NumPending})
	p.left -= m.Size()
	if p.left <= 0 { // the server sends no status for a pull that is used up exactly
		return p.pull()
	}
	return nil
}
