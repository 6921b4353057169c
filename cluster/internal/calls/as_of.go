package calls

// Tasks number their failures. The as_of of a list has the last number of each task, and a skip with it spares the higher ones. The
// numbers begin again when the application's state is deleted, so as_of also names the incarnation of the mailbox: "1f0c9a3e77b2.AgAB".

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// incarnation returns a short digest of the ids of a type's mailbox and of its cluster.
func (s *Service) incarnation(ctx context.Context, t call.Type) (string, error) {
	if err := s.refreshTopics(ctx); err != nil {
		return "", err
	}
	topic := mailbox.Topic(t.App, t.Name)
	digest := sha256.Sum256(fmt.Append(nil, s.c.Log.ClusterID(), topic, s.c.Log.TopicID(topic)))
	return hex.EncodeToString(digest[:6]), nil
}

// firstPortions returns where the pass of each partition begins, or nil for one that had not had a failure when it was listed.
// It checks every partition, so an outdated as_of changes none.
func (c Session) firstPortions(ctx context.Context, t call.Type, asOf string) ([]*mailbox.Progress, error) {
	if asOf == "" || asOf == "now" {
		return slices.Repeat([]*mailbox.Progress{{}}, t.Partitions), nil
	}
	refuse := func(code fault.Code, why string) error {
		return fault.New(code, "nothing was changed: as_of %.60q %s", asOf, why).
			WithHint("use that of a new list: `millstream actor blocked %s %s`", t.App, t.Name)
	}
	listed, numbers, _ := strings.Cut(asOf, ".")
	if numbers == "" {
		return nil, refuse(fault.InvalidRequest, "is invalid")
	}
	present, err := c.s.incarnation(ctx, t)
	if err != nil {
		return nil, err
	}
	if listed != present {
		return nil, refuse(fault.ConditionFailed, "is of another type or cluster, or from before the application's state was deleted")
	}
	blocks, err := parseOffsets(numbers, t.Partitions)
	if err != nil {
		return nil, refuse(fault.InvalidRequest, "is invalid")
	}
	starts := make([]*mailbox.Progress, t.Partitions)
	for p, last := range blocks {
		if last == 0 {
			continue
		}
		page, err := c.blockedIn(ctx, t, record.Partition(p), 0, 1)
		if err != nil {
			return nil, err
		}
		if int64(last) > page.Blocks {
			return nil, refuse(fault.ConditionFailed, fmt.Sprintf("names more failures than partition %d has had, as after a restore", p))
		}
		starts[p] = &mailbox.Progress{UpTo: int64(last)}
	}
	return starts, nil
}
