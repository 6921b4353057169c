package jetstream

// A backup sends an archive in chunks, of which a window may be unacknowledged, and then a status. The stream goes on meanwhile:
//
//  1. Consumers and schedules are read first. So a restore repeats what is acknowledged during the backup, and skips nothing.
//  2. The messages are read up to the stream's end at the request. Where a message can replace another, as in a bucket, the backup goes on
//     until it has caught up. Otherwise a key that is written meanwhile would be missing, with its old value gone and its new one too late.

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/cluster/internal/streamarchive"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

var errSnapshot = &apiError{500, 10064, ""}

// backupWarning begins the keys in the metadata of a backup, and so of the restored stream, that say what the archive lacks.
const backupWarning = "backup_warning."

// Limits of a backup.
const (
	defaultChunkBytes = 128 << 10
	minChunkBytes     = 1 << 10
	maxWindowBytes    = 4 << 20
	recordsAtOnce     = 8192
	// maxUnfinished bounds the unacknowledged messages that are listed, of all consumers. The others go on at their ack floor.
	maxUnfinished = 500_000
	// maxLosingReads is how many reads in a row may fail to bring a backup nearer to the end of a stream that grows.
	maxLosingReads = 200
	// subscriptionTime is how long the client has to subscribe to the very subject. A wildcard may be that of its other requests.
	subscriptionTime = 2 * time.Second
)

type backupRequest struct {
	DeliverSubject string `json:"deliver_subject"`
	NoConsumers    bool   `json:"no_consumers"`
	ChunkBytes     int    `json:"chunk_size"`
	WindowBytes    int    `json:"window_size"`
}

// backup is the io.Writer of its archive.
type backup struct {
	transfer
	backupRequest
	r  *request
	st *streamView

	unlisted    map[string]record.Offset // the consumers that go on at their ack floor
	shareGroups int

	sent     int64
	acked    atomic.Int64
	progress chan struct{}
}

// backUpStream serves STREAM.SNAPSHOT.
func (s *Service) backUpStream(r *request, name string) (any, error) {
	b := &backup{r: r, unlisted: map[string]record.Offset{}, progress: make(chan struct{}, 1)}
	var err error
	switch b.st, err = s.open(r, name, &b.backupRequest); {
	case err != nil:
		return nil, err
	case !validDeliverSubject(b.DeliverSubject) || len(b.DeliverSubject) > nats.MaxLineBytes/2:
		return nil, &apiError{400, 10015, "deliver subject not valid"}
	case !b.st.bound():
		return nil, errSnapshot.withText("topic %s has no subjects, so it is no stream to restore; use `millstream backup`", b.st.topic.Name)
	}
	if s.restores != nil {
		if err := s.restores.Know(); err != nil { // a cluster writes no archive that it could not restore
			return nil, errorOf(err, errSnapshot)
		}
	}
	if _, err := s.consumers.authorizeDelivery(r, b.DeliverSubject, nil); err != nil {
		return nil, err
	}
	b.ChunkBytes = min(max(cmp.Or(b.ChunkBytes, defaultChunkBytes), minChunkBytes), nats.MaxPayloadBytes)
	b.WindowBytes = max(min(cmp.Or(b.WindowBytes, maxWindowBytes), maxWindowBytes), b.ChunkBytes)
	b.receive = b.acknowledge
	consumers, err := b.readConsumers()
	if err != nil {
		return nil, err
	}
	info, err := s.describe(r, b.st)
	if err != nil {
		return nil, err
	}
	info.Config.Metadata = b.warn(info.Config.Metadata)
	err = s.startTransfer(r, &b.transfer, func() func() {
		err := b.run(consumers, record.Offset(info.State.LastSeq))
		return func() { b.end(err) }
	})
	return map[string]any{"config": info.Config, "state": info.State}, err
}

// readConsumers fails rather than leave out a consumer that the client may not see.
func (b *backup) readConsumers() (all []streamarchive.Consumer, _ error) {
	s, found := b.r.s, map[string]queue.Description{}
	for skip, total := 0, -1; !b.NoConsumers && skip != total; {
		page, err := call(b.r, b.st, s.unguarded.DescribeQueues, stream.DescribeQueues{Skip: max(skip-1, 0)})
		if err != nil {
			return nil, err
		}
		if skip > 0 && (len(page.Queues) == 0 || found[page.Queues[0].Name].Name == "") { // pages overlap, or one could skip a consumer
			return nil, errSnapshot.withText("consumers were deleted while they were listed; try again")
		}
		for _, d := range page.Queues {
			found[d.Name] = d
		}
		skip = max(skip-1, 0) + len(page.Queues)
		total = max(page.Total, skip)
	}
	room := maxUnfinished
	for _, name := range slices.Sorted(maps.Keys(found)) {
		d := found[name]
		if d.Config.Share.Group != "" {
			b.shareGroups++
		}
		if d.Config.Transient || d.Config.Share.Group != "" {
			continue
		}
		if !s.may(b.r.who, access.Describe, groupResource(name)) {
			return nil, errDenied.withText("permissions violation: the stream has consumers whose groups you may not describe; " +
				"get that permission, or add --no-consumers")
		}
		c, err := b.readProgress(&d, min(room, queue.MostOldest, streamarchive.MaxUnfinished))
		if errors.Is(err, fault.UnknownQueue) {
			continue
		} else if err != nil {
			return nil, err
		}
		all, room = append(all, c), room-len(c.Unfinished)-len(c.Exhausted)
	}
	return all, nil
}

// readProgress lists what is unacknowledged if that is less than limit, so that nothing else is delivered again. That includes what is left
// of the last messages of each subject, with which a consumer may begin.
func (b *backup) readProgress(d *queue.Description, limit int) (streamarchive.Consumer, error) {
	c := streamarchive.Consumer{Config: consumerOf(b.st, d).config(), Next: d.Floor.Next}
	if d.Floor.Next >= d.Delivered.Next && d.GivenUp == 0 && d.SnapshotEnd == 0 {
		return c, nil
	}
	limit = max(limit, 1) // to see whether there is anything to list
	one, err := call(b.r, b.st, b.r.s.unguarded.DescribeQueues, stream.DescribeQueues{Name: d.Name, Oldest: limit})
	if err != nil || len(one.Queues) != 1 {
		return c, err
	}
	d = &one.Queues[0]
	if c.Next, c.Exhausted = d.Floor.Next, one.Exhausted; max(len(d.Oldest)+len(one.Chosen), len(one.Exhausted)) >= limit {
		b.unlisted[d.Name] = c.Next
		return c, nil
	}
	c.Next = max(d.Floor.Next, d.Delivered.Next, d.SnapshotEnd)
	for _, o := range d.Oldest {
		c.Unfinished = append(c.Unfinished, o.Offset)
	}
	c.Unfinished = append(c.Unfinished, one.Chosen...)
	return c, nil
}

// warn returns a stream's metadata with what the archive lacks. The nats command shows no other text of a backup or a restore, and it
// shortens long values.
func (b *backup) warn(metadata map[string]string) map[string]string {
	const named = 5
	warnings := map[string]string{}
	for name, from := range b.unlisted {
		if len(warnings) < named {
			warnings[backupWarning+"consumer."+name] = fmt.Sprintf("repeats all from sequence %d", sequenceOf(from))
		}
	}
	if more := len(b.unlisted) - named; more > 0 {
		warnings[backupWarning+"consumers"] = fmt.Sprintf("%d more repeat all from their ack floor", more)
	}
	if b.shareGroups > 0 {
		warnings[backupWarning+"share_groups"] = fmt.Sprintf("%d not saved; use `millstream backup`", b.shareGroups)
	}
	if len(warnings) > 0 {
		b.r.s.log.Warn("backup of a stream is incomplete", "topic", b.st.topic.Name, "reason", fmt.Sprint(warnings))
	}
	maps.Copy(warnings, withoutBackupWarnings(metadata))
	return warnings
}

// withoutBackupWarnings returns a copy that is not nil.
func withoutBackupWarnings(metadata map[string]string) map[string]string {
	rest := map[string]string{}
	maps.Copy(rest, metadata)
	maps.DeleteFunc(rest, func(key, _ string) bool { return strings.HasPrefix(key, backupWarning) })
	return rest
}

func (b *backup) run(consumers []streamarchive.Consumer, end record.Offset) error {
	wait := backoff.Policy{Min: time.Millisecond, Max: 50 * time.Millisecond}
	for try, began := 0, time.Now(); time.Since(began) < subscriptionTime; try++ {
		if anywhere, _ := b.r.s.sender.Subscribed(b.DeliverSubject, ""); anywhere || wait.Wait(b.ctx, try) != nil {
			break
		}
	}
	h := streamarchive.Header{
		Name: b.st.name, Prefix: b.st.prefix, Created: b.st.config.Created, OwnTopic: b.st.client.OwnTopic,
		Topic:      maps.Clone(b.st.topic.Config.Overrides),
		NoSubjects: len(b.st.config.Subjects) == 0, NoWindow: b.st.config.DuplicateWindow == 0,
	}
	maps.DeleteFunc(h.Topic, func(key, _ string) bool { return key == config.KeyStream || config.IsLocal(key) })
	due, err := b.readDue()
	if err != nil {
		return err
	}
	chunks := bufio.NewWriterSize(b, b.ChunkBytes)
	archive := streamarchive.NewWriter(chunks, h)
	if err := b.writeRecords(archive, end); err != nil {
		return err
	}
	for _, some := range due {
		_ = archive.Due(some) // Close returns it
	}
	for _, c := range consumers {
		_ = archive.Consumer(c) // Close returns it
	}
	if err := archive.Close(); err != nil {
		return err
	}
	return cmp.Or(chunks.Flush(), b.awaitAcks(0))
}

func (b *backup) readDue() (all [][]stream.Due, _ error) {
	for from := record.Offset(0); b.st.config.AllowSchedules; {
		d, err := call(b.r, b.st, b.r.s.port.DescribeStream, stream.Describe{DueFrom: new(from)})
		if err != nil || len(d.Due) == 0 {
			return all, err
		}
		all, from = append(all, d.Due), d.Due[len(d.Due)-1].Schedule+1
	}
	return nil, nil
}

func (b *backup) writeRecords(archive *streamarchive.Writer, end record.Offset) error {
	s, c := b.r.s, b.st.config
	replaces := c.MaxPerSubject > 0 || c.AllowRollup || b.st.topic.Config.Compact
	nearest, losing := int64(-1), 0
	for from := record.Offset(0); from < end || replaces; {
		b.r.session.awaitThrottle()
		found, err := call(b.r, b.st, s.port.FindRecords, stream.Find{By: stream.FindNextToCopy, Offset: from, Limit: recordsAtOnce})
		if errors.Is(err, fault.RecordNotFound) {
			break
		} else if err != nil {
			return err
		}
		size := 0
		for i := range found.Records {
			size, from = size+record.RecordSize(&found.Records[i]), found.Records[i].Offset+1
		}
		if s.metered() {
			b.r.session.fetched(size)
		}
		if err := cmp.Or(archive.Records(found.Records, from), context.Cause(b.ctx)); err != nil {
			return err
		}
		if found.More == 0 {
			break
		}
		if losing++; from < end || nearest < 0 || found.More < nearest {
			nearest, losing = found.More, 0
		} else if losing == maxLosingReads {
			return errors.New("the stream is written faster than it is backed up, so some subjects would be missing; try again with less load")
		}
	}
	return archive.Records(nil, end)
}

// Write implements io.Writer.
func (b *backup) Write(data []byte) (int, error) {
	for chunk := range slices.Chunk(data, b.ChunkBytes) {
		if err := b.awaitAcks(int64(b.WindowBytes/b.ChunkBytes) - 1); err != nil {
			return 0, err
		}
		b.sent++
		reply := strconv.AppendInt([]byte(b.subject+"."), b.sent, 10)
		if !b.send(nats.Message{Reply: reply, Payload: chunk}) {
			return 0, errors.New("nobody subscribes to the deliver subject")
		}
	}
	return len(data), nil
}

func (b *backup) send(m nats.Message) (heard bool) {
	return len(b.r.session.client.Send([]router.Outgoing{{To: []byte(b.DeliverSubject), Message: m}})) == 0
}

// acknowledge counts only the next chunk, so a backup with a lost one fails.
func (b *backup) acknowledge(_ *session, number string, _ *nats.Message) {
	if n, err := strconv.ParseInt(number, 10, 64); err == nil && b.acked.CompareAndSwap(n-1, n) {
		select {
		case b.progress <- struct{}{}:
		default:
		}
	}
}

// awaitAcks returns when at most some chunks are unacknowledged.
func (b *backup) awaitAcks(open int64) error {
	for b.sent-b.acked.Load() > open {
		select {
		case <-b.progress:
		case <-time.After(transferTimeout):
			return errors.New("the client does not acknowledge the chunks; it must be connected to the node that it has asked")
		case <-b.ctx.Done():
			return context.Cause(b.ctx)
		}
	}
	return nil
}

func (b *backup) end(err error) {
	const complete = 204
	status := nats.AppendStatus(nil, complete, "")
	if err != nil {
		e := errorOf(err, errSnapshot)
		status = nats.AppendStatus(nil, e.Code, strings.Join(strings.Fields("the backup has failed: "+e.Description), " "))
		b.r.s.log.Warn("backup of a stream failed", "topic", b.st.topic.Name, "err", err)
	}
	b.send(nats.Message{Header: status})
}
