package segment

import (
	"fmt"

	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// Salvage returns v with the last stable offset and the aborted transactions of a log on which no replica can run any more. table
// holds the effect of the entries before index from, and receives the others. Damaged entries are skipped; a transaction that was
// open there stays open, because the lost entry may be its marker. It blocks on the disk. Errors: those of the store, except
// damage.
func (v *View) Salvage(store state.LogStore, table *producer.State, from uint64) (*View, error) {
	stable := v.HighWatermark
	for from = max(from, 1); from <= v.commit; {
		entries, err := store.Entries(v.Replica, from, min(from+entriesPerRead, v.commit+1), bytesPerSeek, nil)
		if err != nil && fault.CodeOf(err) != fault.CorruptRecord {
			return nil, fmt.Errorf("read entry %d of replica %d: %w", from, v.Replica, err)
		}
		if len(entries) == 0 {
			stable, from = table.Stable(stable), from+1
		}
		for _, e := range entries {
			from = e.Through() + 1
			if e.Type != state.EntryRecords {
				continue
			}
			for b, rest := first(e.Payload()); b != nil; b, rest = first(rest) {
				table.Apply(b, e.Index, e.AppendTimeMs)
			}
		}
	}
	salvaged := *v
	salvaged.LastStable, salvaged.Aborts = max(table.Stable(stable), v.LogStart), table.Aborts()
	salvaged.Open = table.OpenTransactions()
	return &salvaged, nil
}
