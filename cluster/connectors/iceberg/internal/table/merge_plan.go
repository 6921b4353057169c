package table

// Within a partition, files fall into tiers by their size: below a tenth of the target, below a hundredth, and so on. Ten files of a tier
// are merged into one, which usually belongs to the next. So a row is written once for each tier, and a partition has at most nine small
// files in each. These are rewritten too:
//
//   - a data file of which 30 % is deleted, and a delete file of which half refers to data files that are gone;
//   - the small files of a partition that has got nothing for a while, such as that of a past day.

import (
	"cmp"
	"maps"
	"slices"
)

const (
	mergeCount = 10
	// idleCommits is after how many snapshots a partition without a new file counts as finished.
	idleCommits = 100
	// roundTargets limits one snapshot's rewriting, in files of the target size.
	roundTargets = 2
)

// mergePlan lists groups of files. Each group is replaced by one file, or by none if nothing of it is needed.
type mergePlan struct{ data, deletes [][]*file }

// planMerges returns the next round of merges. sequence is that of the current snapshot.
func (c *contents) planMerges(target, sequence int64) (plan mergePlan) {
	data, deletes := map[partition][]*file{}, map[partition][]*file{}
	for _, f := range slices.SortedFunc(maps.Values(c.files), func(a, b *file) int {
		return cmp.Or(cmp.Compare(a.sequence, b.sequence), cmp.Compare(a.url, b.url))
	}) {
		if f.isData && !f.unreadable {
			data[f.partition] = append(data[f.partition], f)
		} else if !f.isData {
			deletes[f.partition] = append(deletes[f.partition], f)
		}
	}
	leaving, budget := map[fileID]bool{}, roundTargets*target
	liveRows := func(f *file) int64 { return f.rows - f.deleted.count }
	for _, files := range data {
		for _, group := range groupFiles(files, liveRows, 30, target, sequence) {
			if budget > 0 {
				plan.data = append(plan.data, group)
				for _, f := range group {
					leaving[f.id], budget = true, budget-f.bytes
				}
			}
		}
	}
	liveDeletes := func(f *file) (n int64) {
		for id, count := range f.targets {
			if c.files[id] != nil && !leaving[id] {
				n += count
			}
		}
		return n
	}
	for _, files := range deletes {
		plan.deletes = append(plan.deletes, groupFiles(files, liveDeletes, 50, target, sequence)...)
	}
	return plan
}

// groupFiles plans for the files of one partition, the oldest first. live returns how many of a file's rows are needed, and a file is
// rewritten if a percentage is not.
func groupFiles(files []*file, live func(*file) int64, percent, target, sequence int64) (groups [][]*file) {
	liveBytes := func(f *file) int64 { return int64(float64(f.bytes) * float64(live(f)) / float64(max(f.rows, 1))) }
	var due, small []*file
	tiers := map[int][]*file{}
	for _, f := range files {
		tier := 0
		for limit := target / 10; f.bytes < limit; limit /= 10 {
			tier++
		}
		if wasted := (f.rows-live(f))*100 >= f.rows*percent; wasted {
			due = append(due, f)
		} else if tier > 0 {
			tiers[tier], small = append(tiers[tier], f), append(small, f)
		}
	}
	if idle := sequence-files[len(files)-1].sequence >= idleCommits; idle && len(small) > 1 {
		due, tiers = append(due, small...), nil
	}
	for _, tier := range slices.Sorted(maps.Keys(tiers)) {
		if len(tiers[tier]) >= mergeCount {
			due = append(due, tiers[tier]...)
		}
	}
	size := target // so that the first file begins a group
	for _, f := range due {
		if size += liveBytes(f); size > target || groups == nil {
			groups, size = append(groups, nil), liveBytes(f)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], f)
	}
	return groups
}
