package calls

// An actor's messages are in three places. Those that its task has read and not finished are in its queue. The mailbox has the others:
// before the task's committed offset the recent ones, and from it on those that wait to be read.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const (
	// searchBytes is how much of a mailbox is read for the recent messages, and how much for the unread ones.
	searchBytes = 8 << 20
	// searchStep is how many offsets are read at a time, going back.
	searchStep = 200
	// queueAttempts is how often a queue is read whose rows do not fit together, because a commit came between them.
	queueAttempts = 3
)

// DescribeActor implements call.Operator.
func (c Session) DescribeActor(ctx context.Context, a call.Address, brief bool) (call.Description, error) {
	snapshot, err := c.ActorState(ctx, a)
	if err != nil {
		return call.Description{}, err
	}
	t, err := c.resolve(ctx, a.App, a.Type, access.Read)
	if err != nil {
		return call.Description{}, err
	}
	p := record.PartitionFor([]byte(a.ID), t.Partitions)
	d := call.Description{SnapshotJSON: snapshot.JSON(false), StateVersion: mailbox.StateVersion(snapshot.State), Partition: int(p)}
	d.Notes = []string{}
	q, err := c.queue(ctx, t, a.ID, brief)
	if errors.Is(err, fault.UnsupportedVersion) {
		d.Notes = append(d.Notes, "the application runs an earlier build, which does not tell which messages wait")
		brief = true
	} else if err != nil {
		return call.Description{}, err
	}
	var recent []mailbox.Excerpt
	if brief {
		q.First = nil
	} else {
		hasReadMessages := q.Waiting > 0
		search := mailboxSearch{s: c.s, app: t.App, id: a.ID, box: host.Partition{Topic: mailbox.Topic(t.App, t.Name), Number: p}, queue: &q}
		if err := search.run(ctx); err != nil {
			search.notes = append(search.notes, fmt.Sprintf("recent and unread messages are missing: %v", err))
		}
		recent, d.Notes = search.recent, append(d.Notes, search.notes...)
		if err := c.findRetried(ctx, t, a.ID, &q, hasReadMessages); err != nil {
			d.Notes = append(d.Notes, fmt.Sprintf("whether a waiting message keeps failing is not known: %v", err))
		}
	}
	d.Waiting, d.WaitingMessages, d.RecentMessages = q.Waiting, c.excerpts(t, q.First), c.excerpts(t, recent)
	if q.Failure != nil {
		d.Blocked = new(c.failure(t, p, q.Failure))
	} else if q.Retrying != nil {
		d.Retrying = new(c.failure(t, p, q.Retrying))
	}
	if !brief {
		c.decodeMessages(ctx, &d)
	}
	return d, nil
}

// readsStores reports whether queries reach an application's stores. Otherwise its tasks must be asked, so it must run.
func (s *Service) readsStores(ctx context.Context, app string) (bool, error) {
	is := s.status(ctx, app)
	if is.queryable || is.status == call.Paused { // a job that a node has paused also serves its queries
		return true, nil
	}
	return false, checkRunning(app, is.status)
}

func (c Session) queue(ctx context.Context, t call.Type, id string, brief bool) (q mailbox.Queue, _ error) {
	readsStores, err := c.s.readsStores(ctx, t.App)
	if err != nil {
		return q, err
	}
	if !readsStores {
		return c.inspect(ctx, t, id)
	}
	rows := c.s.systemRows(ctx, t, record.PartitionFor([]byte(id), t.Partitions))
	var unfinished mailbox.Unfinished
	if !brief {
		unfinished = mailbox.StoredUnfinished(rows, id)
	}
	for range queueAttempts {
		if q, err = mailbox.ReadQueue(rows, id, unfinished); !errors.Is(err, fault.CorruptRecord) {
			break
		}
	}
	return q, queryError(t, err)
}

// inspect asks an actor's task for its queue.
func (c Session) inspect(ctx context.Context, t call.Type, id string) (mailbox.Queue, error) {
	result, err := c.command(ctx, t, mailbox.Command{Verb: mailbox.Inspect}.Message(id, c.user, "", nil))
	if err != nil || result.Queue == nil {
		return mailbox.Queue{}, missing(result, err)
	}
	return *result.Queue, nil
}

// missing is the error of a command that has not returned what it should read.
func missing(result mailbox.Result, err error) error {
	if err != nil {
		return err
	}
	return fault.New(fault.ConditionFailed, "nothing was read: %s", result.Refusal)
}

// mailboxSearch finds an actor's recent messages, and adds the unread ones to its queue.
type mailboxSearch struct {
	s       *Service
	app, id string
	box     host.Partition
	queue   *mailbox.Queue

	recent []mailbox.Excerpt
	notes  []string
}

func (m *mailboxSearch) run(ctx context.Context) error {
	position, err := m.position(ctx)
	if err != nil {
		return err
	}
	bounds, err := m.s.bounds(ctx, m.box)
	if err != nil {
		return err
	}
	position = min(max(position, bounds.Start), bounds.Stable)
	if err := m.findRecent(ctx, max(bounds.Start, position-mailbox.RecentOffsets), position); err != nil {
		return err
	}
	return m.findUnread(ctx, position, bounds.Stable)
}

// position returns the task's committed offset, or -1.
func (m *mailboxSearch) position(ctx context.Context) (record.Offset, error) {
	got, err := caller.Await(ctx, func(done func(host.Committed)) {
		m.s.c.Log.Committed(self, m.app, []host.Partition{m.box}, m.s.c.Now().Add(requestTime), done)
	})
	if err != nil {
		return 0, err
	} else if got.Err != nil {
		return 0, got.Err
	}
	return got.Positions[0].Offset, nil
}

// excerpt reports whether a record is a message of the actor that an operator would look for.
func (m *mailboxSearch) excerpt(rec *record.Record) (mailbox.Excerpt, bool) {
	var message mailbox.Message
	if string(rec.Key) != m.id || message.Decode(rec) != nil {
		return mailbox.Excerpt{}, false
	}
	e := message.Excerpt(rec.Offset)
	repairs := slices.Contains([]mailbox.Verb{mailbox.Retry, mailbox.Skip, mailbox.Edit, mailbox.Delete}, e.Verb)
	return e, repairs || e.Kind != mailbox.Read && e.Kind != mailbox.Expire
}

func (m *mailboxSearch) findRecent(ctx context.Context, oldest, end record.Offset) error {
	for budget := searchBytes; end > oldest && len(m.recent) < mailbox.ShownMessages; end -= searchStep {
		var found []mailbox.Excerpt
		next, err := m.s.readLog(ctx, m.box, max(oldest, end-searchStep), end, &budget, func(rec *record.Record) bool {
			if e, ok := m.excerpt(rec); ok && !m.isQueued(e) {
				found = append(found, e)
			}
			return true
		})
		if errors.Is(err, fault.OffsetOutOfRange) { // it has been trimmed meanwhile
			return nil
		} else if err != nil {
			return err
		}
		m.recent = append(found, m.recent...)
		if m.recent = m.recent[max(0, len(m.recent)-mailbox.ShownMessages):]; next < end {
			m.notes = append(m.notes, fmt.Sprintf("the search for recent messages ended after %d MiB; some may be missing", searchBytes>>20))
			return nil
		}
	}
	return nil
}

// isQueued reports whether a message that the task has read is in the queue. Only commands pass the messages that wait.
func (m *mailboxSearch) isQueued(e mailbox.Excerpt) bool {
	first := m.queue.First
	if e.Kind == mailbox.Read {
		return slices.ContainsFunc(first, func(waiting mailbox.Excerpt) bool { return waiting.Offset == e.Offset })
	}
	return len(first) > 0 && e.Offset >= first[0].Offset
}

func (m *mailboxSearch) findUnread(ctx context.Context, from, end record.Offset) error {
	q, budget := m.queue, searchBytes
	if len(q.First) > 0 { // a task that is asked has more in its queue than it has committed
		from = max(from, q.First[len(q.First)-1].Offset+1)
	}
	next, err := m.s.readLog(ctx, m.box, from, end, &budget, func(rec *record.Record) bool {
		if e, ok := m.excerpt(rec); ok {
			if q.Waiting++; len(q.First) < mailbox.ShownMessages {
				q.First = append(q.First, e)
			}
		}
		return true
	})
	if err == nil && next < end {
		m.notes = append(m.notes, fmt.Sprintf("more messages may wait: the last %d offsets of the mailbox were not searched", end-next))
	}
	return err
}

// mayRead reports whether the client may see a message, or an error that may quote it. The rule is that of `app describe`.
func (c Session) mayRead(t call.Type, e *mailbox.Excerpt) bool {
	may := func(topic string) bool {
		return c.acls.Operations(c.who, access.Resource{Kind: access.Topic, Name: topic}).Has(access.Read)
	}
	input, _, fromInput := strings.Cut(e.Source, "/")
	return c.acls == nil || may(mailbox.Topic(t.App, t.Name)) && (!fromInput || may(input))
}

func (c Session) failure(t call.Type, p record.Partition, f *mailbox.Failure) call.Failure {
	shown := call.Failure{
		ID: f.ID, Partition: int(p), SinceMs: f.SinceMs, Version: f.Version, ErrorType: f.Type, Message: c.excerpt(t, &f.Message),
	}
	if !shown.Message.Redacted {
		shown.Error, shown.Traceback = f.Text, f.Traceback
	}
	return shown
}

func (c Session) excerpts(t call.Type, all []mailbox.Excerpt) []call.Excerpt {
	shown := []call.Excerpt{}
	for i := range all {
		shown = append(shown, c.excerpt(t, &all[i]))
	}
	return shown
}

var kindNames = map[mailbox.Kind]string{
	mailbox.Send: "send", mailbox.Call: "call", mailbox.Input: "input", mailbox.Tell: "tell", mailbox.Ask: "ask",
	mailbox.Response: "response", mailbox.Timer: "timer", mailbox.Expire: "expire",
}

func (c Session) excerpt(t call.Type, e *mailbox.Excerpt) call.Excerpt {
	shown := call.Excerpt{Offset: int64(e.Offset), Kind: kindNames[e.Kind], TimeMs: e.TimeMs, Bytes: e.Bytes, Source: e.Source}
	if e.Verb != "" {
		shown.Kind = string(e.Verb)
	}
	if shown.Redacted = !c.mayRead(t, e); shown.Redacted {
		return shown
	}
	shown.User, shown.FromType, shown.FromID, shown.Timer, shown.Method = e.User, e.FromType, e.FromID, e.Timer, e.Method
	text := e.Payload
	shown.Truncated = len(text) < e.Bytes
	for cut := 1; shown.Truncated && cut < utf8.UTFMax && !utf8.Valid(text); cut++ { // it may end within a character
		text = text[:len(text)-1]
	}
	if utf8.Valid(text) {
		shown.Text = string(text)
	} else {
		shown.Base64 = e.Payload
	}
	return shown
}
