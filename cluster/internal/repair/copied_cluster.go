package repair

// A cluster that starts on copied files may be a rehearsal, an older state, or a plain move. Only the operator knows which. So if it has
// connectors, backups or Iceberg tables, it records a loss of the cause LostByCopy, which the operator acknowledges.
//
// A node's files are copied if its anchor (see tiering.FileID) is not the one in its LossFile, or if tiering.StampCopied says so.
// Such a node asks the others:
//
//	copied, in place, in place    one node has moved, and the cluster vouches for it
//	copied, copied, away          the cluster is a copy; all use the latest time, so that the metadata gets one loss
//
// It then saves the new anchor together with the loss, and renews the stamp after that, so a crash repeats the request.

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/tiering"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const originReport = "files-origin"

var originBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: 2 * time.Second}

// origin is what a node knows of its files. Its keys are wire format.
type origin struct {
	CopiedMs int64 `json:"copied_ms"` // when it found them copied; 0 if they are in place, or the copy is acknowledged
	Decided  bool  `json:"decided"`   // CopiedMs holds for the cluster
}

// copyVerdict returns when the cluster was found to be a copy, or 0.
func copyVerdict(nodes []origin) (copiedMs int64) {
	copied := 0
	for _, n := range nodes {
		if n.CopiedMs != 0 && n.Decided {
			return n.CopiedMs
		} else if n.CopiedMs != 0 {
			copied, copiedMs = copied+1, max(copiedMs, n.CopiedMs)
		}
	}
	if copied <= len(nodes)/2 {
		return 0
	}
	return copiedMs
}

// openAnchor must precede the node's links: to the others, a node without the report has an earlier build.
func (s *Service) openAnchor() {
	known := s.c.Losses.notes.Load().Anchor
	if anchor, err := tiering.OpenAnchor(s.c.AnchorDir); err != nil {
		s.anchorOpened.note(err)
		s.c.Logger.Warn("a copy of the data directory cannot be recognized", "err", err)
	} else if s.anchor = anchor; anchor.Replaces(known) || anchor.Same(known) && tiering.StampCopied(s.c.AnchorDir, s.c.Losses.progress()) {
		s.undecidedMs.Store(time.Now().UnixMilli())
	}
	s.c.Nodes.Offer(originReport, func(context.Context, []byte) ([]byte, error) {
		ms, decided := s.CopiedMs()
		return json.Marshal(origin{ms, decided})
	})
}

// CopiedMs returns when the cluster was found to be a copy, or 0 if it is none or that is acknowledged. Until that is decided, it tells
// only of this node. It does not block.
func (s *Service) CopiedMs() (ms int64, decided bool) {
	if ms := s.undecidedMs.Load(); ms != 0 {
		return ms, false
	}
	return broker.OpenCopy(slices.Concat(s.c.Losses.pending(), meta.LossesOf(s.c.Table(), record.TopicID{}))).TimeMs, true
}

// CheckCopy starts to find out whether the cluster is a copy. Call it once, with a current table. It blocks on the disk.
func (s *Service) CheckCopy() {
	_ = s.requests.Submit(s.followProgress) // fails only at the end
	if s.undecidedMs.Load() == 0 {
		if s.anchor != (tiering.FileID{}) && s.anchor != s.c.Losses.notes.Load().Anchor {
			s.settleCopy(0)
		} else {
			s.renewStamp()
		}
		return
	}
	defined := s.c.Table().Definitions
	if len(defined["connector"])+len(defined["backup"])+len(defined[meta.TableKind]) == 0 {
		s.settleCopy(0)
		return
	}
	_ = s.requests.Submit(func() { // fails only at the end
		for delay := time.Duration(0); backoff.Sleep(s.ctx, delay) == nil; delay = originBackoff.Next(delay) {
			if nodes, complete := s.askOrigins(); complete {
				s.settleCopy(copyVerdict(nodes))
				return
			}
		}
	})
}

// askOrigins is complete with the responses of all nodes that are not away, and never with this node's alone if there are others.
func (s *Service) askOrigins() (nodes []origin, complete bool) {
	members := s.c.Table().Members
	for _, r := range s.c.Nodes.AskAll(s.ctx, originReport, nil) {
		var o origin
		if errors.Is(r.Err, fault.UnsupportedVersion) || r.Err == nil && json.Unmarshal(r.Report, &o) == nil {
			nodes = append(nodes, o)
		} else if m := members[r.Member]; m == nil || !m.Away {
			return nil, false
		}
	}
	return nodes, len(nodes) >= min(2, len(members))
}

func (s *Service) settleCopy(copiedMs int64) {
	if copiedMs == 0 { // first, because the saved anchor makes an old stamp count
		s.renewStamp()
	}
	err := s.c.Losses.change(func(n *lossNotes) {
		if n.Anchor = s.anchor; copiedMs != 0 {
			n.add(s.c.Table(), []meta.Loss{{Name: meta.MetadataName, Partition: meta.AllPartitions, Cause: broker.LostByCopy, TimeMs: copiedMs}})
		}
	})
	if err != nil {
		s.c.Logger.Warn("the identity of the data directory was not saved", "err", err)
		s.owesStamp.Store(copiedMs != 0)
	} else if copiedMs != 0 {
		s.renewStamp()
	}
	s.undecidedMs.Store(0)
	s.RecordPending()
}

func (s *Service) renewStamp() {
	defer s.stamped.Store(true) // afterwards, so that followProgress does not write at the same time
	if err := tiering.RenewStamp(s.c.AnchorDir, s.c.Losses.progress()); s.stampWritten.note(err) {
		s.c.Logger.Warn("a copy that is taken now may not be recognized", "err", err)
	}
}
