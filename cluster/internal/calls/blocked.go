package calls

// Each partition has its blocked actors in the order of their failed messages. A page merges the next ones of all partitions by the
// times of those messages, and its cursor has an offset for each partition. as_of.go explains its as_of.

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// ListBlockedActors implements call.Operator.
func (c Session) ListBlockedActors(ctx context.Context, scan call.Scan) (call.BlockedActors, error) {
	t, err := c.resolve(ctx, scan.App, scan.Type, access.Read)
	if err != nil {
		return call.BlockedActors{}, err
	}
	if scan.Limit < 0 {
		return call.BlockedActors{}, fault.New(fault.InvalidRequest, "the limit %d is negative", scan.Limit)
	}
	from, err := parseOffsets(scan.Cursor, t.Partitions)
	if err != nil {
		return call.BlockedActors{}, err
	}
	limit := min(cmp.Or(scan.Limit, call.DefaultLimit), call.MaxLimit)
	incarnation, err := c.s.incarnation(ctx, t) // before the tasks are read, so that a reset between the two makes as_of invalid
	if err != nil {
		return call.BlockedActors{}, err
	}
	list, pages := call.BlockedActors{Actors: []call.Failure{}}, make([]mailbox.BlockedPage, t.Partitions)
	share, blocks := min(limit, max(1, maxMergedActors/t.Partitions)), make([]record.Offset, t.Partitions)
	for p := range pages {
		if pages[p], err = c.blockedIn(ctx, t, record.Partition(p), from[p], share); err != nil {
			return call.BlockedActors{}, err
		}
		list.Total, blocks[p] = list.Total+pages[p].Total, record.Offset(pages[p].Blocks)
	}
	list.AsOf = incarnation + "." + formatOffsets(blocks)
	for bytes := 0; ; {
		p, more := oldestOf(pages)
		if p < 0 || len(list.Actors) == limit || bytes >= PageBytes/2 {
			if more {
				list.Cursor = formatOffsets(from)
			}
			return list, nil
		}
		f := &pages[p].Failures[0]
		shown := c.failure(t, record.Partition(p), f)
		list.Actors, from[p], pages[p].Failures = append(list.Actors, shown), f.Offset+1, pages[p].Failures[1:]
		bytes += len(f.ID) + len(f.Text) + len(f.Message.FromID)
	}
}

// maxMergedActors bounds what is read for one page, from all partitions together.
const maxMergedActors = 4000

// oldestOf returns the partition whose next failure is the oldest, or -1 if none is left or that cannot be told without reading on.
func oldestOf(pages []mailbox.BlockedPage) (oldest int, more bool) {
	oldest = -1
	for p, page := range pages {
		switch {
		case len(page.Failures) == 0 && page.More:
			return -1, true
		case len(page.Failures) == 0:
		case oldest < 0 || page.Failures[0].Message.TimeMs < pages[oldest].Failures[0].Message.TimeMs:
			oldest = p
		}
	}
	return oldest, oldest >= 0
}

func (c Session) blockedIn(
	ctx context.Context, t call.Type, p record.Partition, from record.Offset, limit int,
) (mailbox.BlockedPage, error) {
	readsStores, err := c.s.readsStores(ctx, t.App)
	if err != nil {
		return mailbox.BlockedPage{}, err
	}
	if readsStores {
		rows := c.s.systemRows(ctx, t, p)
		tally, err := mailbox.ReadTally(rows)
		if err != nil {
			return mailbox.BlockedPage{}, queryError(t, err)
		}
		page, err := mailbox.ReadBlocked(rows, tally.Blocked, from, limit)
		page.Blocks = tally.Blocks
		return page, queryError(t, err)
	}
	order := mailbox.Command{Verb: mailbox.ListBlocked, Limit: limit, At: mailbox.Progress{From: from}}
	result, err := c.command(ctx, t, order.Message(mailbox.IDIn(p, t.Partitions), c.user, "", nil))
	if err != nil || result.Blocked == nil {
		return mailbox.BlockedPage{}, missing(result, err)
	}
	return *result.Blocked, nil
}

// countBlocked counts the blocked actors that the stores and jobs tell of soon. It writes to no mailbox, because pages poll the types.
func (s *Service) countBlocked(ctx context.Context, types []call.Type) {
	ctx, cancel := context.WithTimeout(ctx, statusTime)
	defer cancel()
	jobs := map[string]app.Description{}
	var counting errgroup.Group
	counting.SetLimit(countedTogether)
	for i, t := range types {
		if t.Job && s.c.Jobs != nil {
			if _, asked := jobs[t.App]; !asked {
				jobs[t.App] = s.describeIfBlocked(ctx, t.App)
			}
			types[i].Blocked = blockedOfType(jobs[t.App], t)
		}
		if t.Job || t.Status == call.Stopped {
			continue
		}
		counting.Go(func() error {
			types[i].Blocked = s.blockedInStores(ctx, t)
			return nil
		})
	}
	_ = counting.Wait()
}

// countedTogether is how many types, and how many partitions of each, are read at once. A read may wait for a commit, which must not
// use up the time of the others.
const countedTogether = 16

// blockedInStores omits the partitions that cannot be read now.
func (s *Service) blockedInStores(ctx context.Context, t call.Type) int {
	var blocked atomic.Int64
	var reads errgroup.Group
	reads.SetLimit(countedTogether)
	for p := range record.Partition(t.Partitions) {
		reads.Go(func() error {
			tally, err := mailbox.ReadTally(s.systemRows(ctx, t, p))
			blocked.Add(tally.Blocked)
			return err
		})
	}
	_ = reads.Wait()
	return int(blocked.Load())
}

// Jobs tells what the instances of jobs report.
type Jobs interface {
	App(who caller.Who, name string) (app.Report, error)
	DescribeApp(ctx context.Context, who caller.Who, name string, countRows bool) (app.Description, error)
}

// describeIfBlocked asks the instances of a job only if they have reported blocked actors. Otherwise it returns the zero value.
func (s *Service) describeIfBlocked(ctx context.Context, job string) (d app.Description) {
	if report, err := s.c.Jobs.App(self, job); err == nil && host.BlockedActors(report.Tasks) > 0 {
		d, _ = s.c.Jobs.DescribeApp(ctx, self, job, false) // `app ls` names a job that does not respond
	}
	return d
}

// blockedOfType sums the blocked actors of the tasks that read a type's mailbox.
func blockedOfType(d app.Description, t call.Type) (blocked int) {
	for _, sub := range d.Subs {
		if !slices.Contains(sub.Inputs, mailbox.Topic(t.App, t.Name)) {
			continue
		}
		for _, task := range d.Tasks {
			if strings.HasPrefix(task.Task.Task, strconv.Itoa(sub.ID)+"_") {
				blocked += int(task.BlockedActors)
			}
		}
	}
	return blocked
}

func formatOffsets(offsets []record.Offset) string {
	var b []byte
	for _, offset := range offsets {
		b = binary.AppendUvarint(b, uint64(offset))
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// parseOffsets is the inverse of formatOffsets. An empty cursor has only zeros.
func parseOffsets(cursor string, count int) ([]record.Offset, error) {
	offsets := make([]record.Offset, count)
	if cursor == "" {
		return offsets, nil
	}
	b, err := base64.RawURLEncoding.DecodeString(cursor)
	isValid := err == nil
	for i := 0; i < count && isValid; i++ {
		offset, n := binary.Uvarint(b)
		offsets[i], b, isValid = record.Offset(offset), b[max(n, 0):], n > 0 && offset <= math.MaxInt64
	}
	if !isValid || len(b) > 0 {
		return nil, fault.New(fault.InvalidRequest, "the cursor %.60q is invalid", cursor).WithHint("use that of the previous page")
	}
	return offsets, nil
}
