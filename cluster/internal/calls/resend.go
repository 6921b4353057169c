package calls

// Dead letters go back to their tasks in commands. A task takes only what it has written itself, and only once, so nothing that is
// read here needs to be trusted, and nothing is remembered here.
//
// A cursor has a partition, the next offset, and the end that the partition had when it was begun. So a message that fails again is
// not found by the same pass.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// The limits of one page.
const (
	resendLetters = 256
	resendBytes   = 1 << 20
)

// tableTruncated is in the error that package workerapps gives to the truncation of a captured table.
const tableTruncated = "the table was truncated"

// operationHeader is on the messages that package workerapps makes of a captured table's changes.
const operationHeader = "ms-operation"

// ResendDeadLetters implements call.Operator.
func (c Session) ResendDeadLetters(ctx context.Context, r call.Resend) (call.Resent, error) {
	r.Topic = cmp.Or(r.Topic, r.App+"-dead-letter")
	partitions, err := c.checkResend(ctx, r)
	if err != nil {
		return call.Resent{}, err
	}
	at, err := parseOffsets(r.Cursor, 3)
	if err != nil {
		return call.Resent{}, err
	}
	page := resendPage{c: c, r: r, partition: int(min(at[0], record.Offset(partitions))), next: at[1], end: at[2]}
	page.Left = []call.LeftLetter{}
	err = page.submit(ctx, partitions)
	if waitErr := page.wait(ctx); err == nil {
		err = waitErr
	}
	if page.Sent > 0 || err != nil {
		c.audit("resend dead letters", r.App, fmt.Sprintf("topic %s, sent %d, type %q, %s", r.Topic, page.Sent, r.Type, auditedID(r.ID)), err)
	}
	return page.Resent, err
}

// checkResend returns the partition count of the dead-letter topic.
func (c Session) checkResend(ctx context.Context, r call.Resend) (partitions int, _ error) {
	if err := c.authorize(access.Alter, resource(r.App, "", access.Alter).Name); err != nil {
		return 0, err
	}
	if err := c.authorize(access.Read, r.Topic); err != nil {
		return 0, err
	}
	if r.Type != "" {
		if _, err := c.resolve(ctx, r.App, r.Type, access.Alter); err != nil {
			return 0, err
		}
	} else if r.App == "" || len(c.visibleTypes(r.App)) == 0 {
		return 0, unknownApp(r.App)
	}
	topic, exists := c.s.c.Log.Topic(self, r.Topic)
	switch {
	case !exists:
		return 0, fault.New(fault.ResourceNotFound, "there is no dead-letter topic %.250q", r.Topic).
			WithHint("name the topic if the application has chosen another")
	case r.ID != "" && r.Type == "", r.Offset == nil && r.Partition != 0:
		return 0, fault.New(fault.InvalidRequest, "an id needs a type, and a partition needs an offset")
	case r.Partition < 0 || r.Partition >= topic.Partitions:
		return 0, fault.New(fault.InvalidRequest, "topic %q has no partition %d", r.Topic, r.Partition)
	}
	return topic.Partitions, checkRunning(r.App, c.s.status(ctx, r.App).status)
}

// resendPage sends some dead letters of one partition.
type resendPage struct {
	call.Resent
	c Session
	r call.Resend

	partition int
	next, end record.Offset // both are 0 before the partition is begun
	pending   []pendingLetter
}

type pendingLetter struct {
	*Pending
	offset  record.Offset
	warning string // if it is sent
}

func (p *resendPage) submit(ctx context.Context, partitions int) error {
	if p.r.Offset != nil {
		p.partition, p.next, p.end = p.r.Partition, record.Offset(*p.r.Offset), record.Offset(*p.r.Offset)+1
	} else if p.partition == partitions {
		return nil
	}
	in := host.Partition{Topic: p.r.Topic, Number: record.Partition(p.partition)}
	bounds, err := p.c.s.bounds(ctx, in)
	if err != nil {
		return err
	}
	if p.r.Offset == nil && p.end == 0 || p.end > bounds.Stable {
		p.end = bounds.Stable
	}
	var failed error
	budget := resendBytes
	p.next, err = p.c.s.readLog(ctx, in, max(p.next, bounds.Start), p.end, &budget, func(rec *record.Record) bool {
		failed = p.take(rec)
		return failed == nil && len(p.pending)+len(p.Left) < resendLetters
	})
	switch {
	case err != nil:
		return err
	case failed != nil:
		return failed
	case p.r.Offset != nil && len(p.pending)+len(p.Left) == 0:
		return fault.New(fault.ResourceNotFound, "there is no such dead letter at %s/%d@%d", p.r.Topic, p.partition, *p.r.Offset)
	case p.r.Offset != nil:
	case p.next < p.end:
		p.Cursor = formatOffsets([]record.Offset{record.Offset(p.partition), p.next, p.end})
	case p.partition+1 < partitions:
		p.Cursor = formatOffsets([]record.Offset{record.Offset(p.partition + 1), 0, 0})
	}
	return nil
}

// take submits a dead letter that is selected, or says why it cannot be sent.
func (p *resendPage) take(rec *record.Record) error {
	l := parseLetter(rec)
	app, actorType, isOfMailbox := mailbox.ParseTopic(l.topic)
	if p.r.Type != "" && (app != p.r.App || actorType != p.r.Type) || p.r.ID != "" && string(rec.Key) != p.r.ID {
		return nil
	}
	t, exists := p.c.s.lookUp(app, actorType)
	var m mailbox.Message
	switch {
	case l.topic == "":
		p.leave(rec.Offset, "it does not say where it came from")
	case !isOfMailbox && strings.Contains(l.cause, tableTruncated):
		p.leave(rec.Offset, fmt.Sprintf("it is the TRUNCATE of the table in topic %.250q, which is a message for no actor; "+
			"remove the states of its rows with `millstream actor delete`, or tell their actors with `actor send`", l.topic))
	case !isOfMailbox || app != p.r.App:
		p.leave(rec.Offset, fmt.Sprintf("it never reached a mailbox of the application (%.200q); fix that, and write it to topic %.250q again",
			l.cause, l.topic))
	case !exists:
		p.leave(rec.Offset, "its actor type no longer exists")
	case l.isTruncated:
		p.leave(rec.Offset, "it is truncated; raise max.message.bytes of the dead-letter topic for later ones")
	case m.Decode(&l.message) != nil || mailbox.CheckID(m.ID) != nil || m.Kind == mailbox.Read || m.Kind == mailbox.Expire:
		p.leave(rec.Offset, "it is no message for a handler")
	case mailbox.Size(m.Payload, m.Headers) > mailbox.MaxMessageBytes:
		p.leave(rec.Offset, "it exceeds the size limit of actors")
	case (m.Kind == mailbox.Call || m.Kind == mailbox.Ask) && !p.r.Calls:
		p.leave(rec.Offset, "it is a call or an ask, whose sender was told that it has failed; the option --calls sends it all the same")
	case rowOperation(&m) == "delete" && p.r.Offset == nil:
		p.leave(rec.Offset, "it is the delete of a captured row, and would undo later changes of that row; "+
			"if the row has not come back, send it alone, with --partition and --offset")
	case rowOperation(&m) != "" && p.r.Offset == nil:
		p.leave(rec.Offset, "it is a captured row, and would undo later changes of that row; `millstream connect snapshot NAME TABLE` "+
			"delivers all current rows. If the row has not changed since, you can send it alone, with --partition and --offset")
	default:
		order := mailbox.Command{Verb: mailbox.Resend, Offset: &l.offset}
		pending, err := p.c.s.submit(p.c.who, t, order.Message(m.ID, p.c.user, "", mailbox.AppendUnfinished(nil, &l.message)))
		if err != nil {
			return err
		}
		p.pending = append(p.pending, pendingLetter{pending, rec.Offset, orderWarning(&m)})
	}
	return nil
}

// orderWarning says what an input may undo by arriving late. Only its sender knows whether it is an event or the state of its key.
func orderWarning(m *mailbox.Message) string {
	switch {
	case rowOperation(m) != "":
		return "this change of a captured row arrives after any later ones. If the row has changed since, run " +
			"`millstream connect snapshot NAME TABLE`; if it was deleted since, use `millstream actor edit` or `actor delete`"
	case m.Kind == mailbox.Input:
		return "records of an input arrive after any later ones with the same id. If a record replaces earlier ones, as the change of a row " +
			"does, write the latest again (for a captured table: `millstream connect snapshot NAME TABLE`), and repeat deletes with " +
			"`millstream actor delete`"
	}
	return ""
}

// rowOperation returns "" for a message that is no change of a captured row.
func rowOperation(m *mailbox.Message) string {
	i := slices.IndexFunc(m.Headers, func(h record.Header) bool { return h.Key == operationHeader })
	if m.Kind != mailbox.Input || i < 0 {
		return ""
	}
	return string(m.Headers[i].Value)
}

func (p *resendPage) leave(offset record.Offset, reason string) {
	p.Left = append(p.Left, call.LeftLetter{Partition: p.partition, Offset: int64(offset), Reason: reason})
}

// wait returns the first error.
func (p *resendPage) wait(ctx context.Context) (failed error) {
	for _, l := range p.pending {
		switch result, err := l.result(ctx); {
		case err != nil:
			if failed == nil {
				failed = err
			}
		case result.Refusal != "":
			p.leave(l.offset, result.Refusal)
		case result.SentBefore:
			p.SentBefore++
		default:
			p.Sent++
			p.Warning = cmp.Or(p.Warning, l.warning)
		}
	}
	slices.SortFunc(p.Left, func(a, b call.LeftLetter) int { return cmp.Compare(a.Offset, b.Offset) })
	if unknown, ok := errors.AsType[*call.UnknownOutcomeError](failed); ok {
		return fault.New(fault.RequestTimedOut, "some dead letters may not have been sent: %w", unknown.Cause).
			WithHint("repeat the request, which sends none twice")
	}
	return failed
}

// letter is a dead letter, taken apart.
type letter struct {
	message     record.Record // as it was in its topic
	topic       string        // empty if it does not say
	cause       string        // the text of its error
	offset      record.Offset
	isTruncated bool
}

// parseLetter reads the headers from the last plan.HeaderError on. Those before it are the record's own, whatever their names are.
func parseLetter(rec *record.Record) letter {
	l := letter{message: *rec}
	for i, h := range slices.Backward(rec.Headers) {
		switch h.Key {
		case plan.HeaderTopic:
			l.topic = string(h.Value)
		case plan.HeaderOffset:
			offset, _ := strconv.ParseInt(string(h.Value), 10, 64) // the task has no note for a wrong one
			l.offset = record.Offset(offset)
		case plan.HeaderSize:
			l.isTruncated = true
		case plan.HeaderError:
			l.message.Headers, l.cause = rec.Headers[:i], string(h.Value)
			return l
		}
	}
	return letter{}
}
