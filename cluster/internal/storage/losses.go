package storage

import (
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// noteLosses finds out what a power cut, this start or an interrupted one has lost. It must precede the store's Accept.
func (s *Storage) noteLosses() (err error) {
	if s.Losses, err = repair.OpenLossFile(s.c.Dir); err != nil {
		return err
	}
	if err := s.Losses.NoteStart(s.Log, s.c.Now()); err != nil {
		s.c.Logger.Warn("start not noted: what a power cut takes with flush.policy=interval may not be recorded", "err", err)
	}
	if err := s.Losses.NoteOpened(s.Log); err != nil {
		s.c.Logger.Warn(progressNotNoted, "err", err)
	}
	if !s.c.AcceptLoss {
		return nil
	}
	if err := s.Losses.Accept(s.Log, s.c.Written, s.c.Now()); err != nil { // a full volume must not prevent the start
		s.c.Logger.Warn("accepted loss not noted: it is recorded only if this start completes", "err", err)
	}
	return nil
}

const progressNotNoted = "progress not noted: an older copy of a storage class may go unnoticed"

// noteStop tells the next start how the store was closed.
func (s *Storage) noteStop(synced bool) {
	s.Losses.NoteStop(synced)
	if s.Losses == nil || !synced {
		return
	}
	if err := s.Losses.NoteGrown(s.Log); err != nil {
		s.c.Logger.Warn(progressNotNoted, "err", err)
	}
}

// judgeDamage looks at the classes that have lost what was durable. Where the operator accepts the loss, they
// are mended. Otherwise their partitions are served without being written to; but without the metadata nobody
// knows what there is to serve.
func (s *Storage) judgeDamage() error {
	var faults []error
	hint := "use millstream backup restore, or start once with storage.accept_loss (AcceptLoss)"
	if s.c.InCluster {
		hint = replaceItself
	}
	for _, d := range s.Log.Damaged() {
		if !s.c.AcceptLoss && d.Class == state.ClassMeta {
			faults = append(faults, fault.New(fault.CorruptRecord, "the metadata log in %s has lost writes, so the node "+
				"does not know for sure which topics it has: %w", s.c.Dir, d.Err()).
				WithHint("%s; if the whole cluster was copied while it ran, use millstream recover --older-copy", hint))
			continue
		}
		if !s.c.AcceptLoss {
			s.c.Logger.Error("durable writes are lost: what is left is served, and nothing written to this class",
				"class", d.Class.String(), "from", d.From, "to", d.To, "reason", d.Reason,
				"hint", hint)
			continue
		}
		s.c.Logger.Error("loss accepted: durable writes are given up", "class", d.Class.String(),
			"from", d.From, "to", d.To, "reason", d.Reason)
		if err := s.Log.Accept(d.Class); err != nil {
			faults = append(faults, fmt.Errorf("accept the loss of class %s: %w", d.Class, err))
		}
	}
	return errors.Join(faults...)
}

// Advise adds to damage of the metadata log how a member of a cluster gets over it.
func (s *Storage) Advise(err error) error {
	if fault.CodeOf(err) != fault.CorruptRecord || !s.c.InCluster {
		return err
	}
	return fault.New(fault.CorruptRecord, "%w", err).WithHint("%s", replaceItself)
}

// replaceItself is the way out of damage that a member of a cluster cannot heal in place. With a copy of its directory, or with less
// than it has acknowledged, it would vote against that.
const replaceItself = "if the other nodes are healthy, move this one's data aside, and start it with an empty data directory at the same " +
	"address: it replaces itself from them. Otherwise it may have the last copy of records: ask millstream doctor"
