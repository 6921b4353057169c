package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// A restore that may lose records first reads everything, and so decides the gaps before any log is written. Replicas that met the
// damage on their own could differ, for example because an archived object was retrieved between their reads.
//
// Unreadable offsets may have held the marker of any transaction that was open before them. Its batches are left out too, since the
// producer's next marker would otherwise decide them:
//
//	0: record of A   1: plain record   2: (lost abort of A)   3: record of A   4: commit of A   →   0 and 2 are missing

// surveyed has, by topic and partition, the range that contains all gaps of a partition that was read. A resumed survey reads only
// that range again, which may have been repaired.
type surveyed map[string]map[int]Gap

// checkpoint is the progress of a survey.
type checkpoint struct {
	Backup   string   `json:"backup"`
	Local    bool     `json:"local"`
	Surveyed surveyed `json:"surveyed"`
}

// survey finds the gaps of the topics.
func (p *Plan) survey(ctx context.Context, topics []*placement.Topic) error {
	var done checkpoint
	if Decode(p.Checkpoint, &done) != nil || done.Backup != p.Manifest.ID || done.Local != p.Local {
		done = checkpoint{Backup: p.Manifest.ID, Local: p.Local, Surveyed: surveyed{}}
	}
	var mu sync.Mutex
	var jobs []Job
	for _, topic := range topics {
		if p.Gaps[topic.Name] = map[int]Gaps{}; done.Surveyed[topic.Name] == nil {
			done.Surveyed[topic.Name] = map[int]Gap{}
		}
		for n, l := range p.Manifest.Topics[topic.Name] {
			suspect, resumed := done.Surveyed[topic.Name][n]
			if !resumed {
				suspect = Gap{0, l.End}
			}
			if len(l.Segments) == 0 || suspect == (Gap{}) {
				continue
			}
			jobs = append(jobs, func(ctx context.Context) error {
				r := logReader{Log: l, store: p.Store, transfer: p.Transfer, partition: PartitionOf(topic, n)}
				found, err := r.survey(ctx, suspect, topic.Config.Tiering != nil && !p.Local)
				if err != nil {
					return fmt.Errorf("read %s/%d: %w", topic.Name, n, err)
				}
				mu.Lock()
				defer mu.Unlock()
				done.Surveyed[topic.Name][n] = p.addGaps(topic.Name, n, found)
				encoded, err := Encode(done)
				if err != nil {
					return err
				}
				return p.SaveCheckpoint(encoded)
			})
		}
	}
	return p.Transfer.Run(ctx, jobs)
}

// finding is a gap with its cause, which is nil for the batches of an undecided transaction.
type finding struct {
	Gap
	cause error
}

// survey reads the segments that overlap a range, and returns its findings in order.
func (r *logReader) survey(ctx context.Context, suspect Gap, staysTiered bool) (found []finding, _ error) {
	open := map[record.ProducerID][]finding{}
	track := func(b record.Batch) {
		if id := b.ProducerID(); b.Control() {
			delete(open, id)
		} else if b.Transactional() && b.Count() > 0 {
			open[id] = append(open[id], finding{Gap: Gap{b.BaseOffset(), b.LastOffset() + 1}})
		}
	}
	for _, s := range r.Segments {
		if s.To <= suspect.From || s.From >= suspect.To {
			continue
		}
		err := r.scan(ctx, s, visitor{
			batches: func(batches []byte) error {
				if s.Tiered && staysTiered { // its footer lists the aborted transactions
					return nil
				}
				return eachBatch(batches, track)
			},
			lost: func(g Gap, cause error) error {
				for _, batches := range open {
					found = append(found, batches...)
				}
				clear(open)
				found = append(found, finding{g, cause})
				return nil
			},
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(found, func(a, b finding) int { return cmp.Compare(a.From, b.From) })
	return found, nil
}

// addGaps records the findings of a partition, and returns the range that contains them.
func (p *Plan) addGaps(topic string, n int, found []finding) Gap {
	if len(found) == 0 {
		return Gap{}
	}
	var gaps Gaps
	var missing []backup.Missing
	for _, f := range found {
		if last := len(gaps) - 1; last >= 0 && gaps[last].To >= f.From {
			gaps[last].To = max(gaps[last].To, f.To)
		} else {
			gaps = append(gaps, f.Gap)
		}
		if errors.Is(f.cause, errHole) { // the manifest lists it
			continue
		}
		from := max(f.From, p.Manifest.Topics[topic][n].Start)
		m := backup.Missing{Topic: topic, Partition: n, From: int64(from), To: int64(f.To), Reason: backup.Undecided}
		if f.cause != nil {
			m.Reason, m.Detail = backup.Damaged, withoutHint(f.cause)
			p.archived = p.archived || errors.Is(f.cause, objectstore.ErrArchived)
		}
		if last := len(missing) - 1; last >= 0 && missing[last].To == m.From && missing[last].Detail == m.Detail {
			missing[last].To = m.To
		} else if m.From < m.To {
			missing = append(missing, m)
		}
	}
	p.Gaps[topic][n], p.Missing = gaps, append(p.Missing, missing...)
	return Gap{gaps[0].From, gaps[len(gaps)-1].To}
}

// probe finds missing and archived objects before hours are spent on the others. It opens those that a listing makes suspect.
func (p *Plan) probe(ctx context.Context, topics []*placement.Topic) error {
	suspects := map[string]segmentfile.Ref{}
	for _, topic := range topics {
		for n, l := range p.Manifest.Topics[topic.Name] {
			for _, s := range l.objects() {
				ref := s.Ref(PartitionOf(topic, n))
				suspects[ref.Key] = ref
			}
		}
	}
	err := p.Transfer.Retry(ctx, func() error {
		for o, err := range p.Store.List(ctx, dataDir) {
			if err != nil {
				return err
			}
			if !o.Archived && o.Size == suspects[o.Key].Size {
				delete(suspects, o.Key)
			}
		}
		return nil
	})
	const maxProbes = 100 // retrieved objects stay listed as archived
	for _, key := range slices.Sorted(maps.Keys(suspects))[:min(len(suspects), maxProbes)] {
		if err != nil {
			break
		}
		err = p.Transfer.confirm(ctx, func() error {
			_, err := segmentfile.Open(ctx, p.Store, suspects[key])
			return err
		})
	}
	return withRemedy(err)
}
