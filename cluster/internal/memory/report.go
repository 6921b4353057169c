package memory

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
)

// maxHolders is how many holders a Share lists.
const maxHolders = 5

// Unmeasured is the Used of a cache that is only bounded.
const Unmeasured = -1

// Report says who holds what on one node. Its keys are wire format, and those of the HTTP API.
type Report struct {
	Limit         int64   `json:"limit_bytes"`
	Overcommitted bool    `json:"overcommitted"` // see Plan.Overcommitted
	Shares        []Share `json:"shares"`
	Short         bool    `json:"short,omitempty"` // see Budget.Shortage
}

// Share is the state of one share. The counts are since the node's start.
type Share struct {
	Name    string   `json:"name"`
	Limit   int64    `json:"limit_bytes"`
	Used    int64    `json:"used_bytes"` // or Unmeasured
	Waiting int      `json:"waiting"`
	Waited  uint64   `json:"waited"`
	Refused uint64   `json:"refused"`
	CutOff  uint64   `json:"cut_off"`
	Holders []Holder `json:"holders"` // the largest first
}

// Holder is a user, an address, an application or a connector, with what it holds of a share.
type Holder struct {
	Name    string `json:"name"`
	Bytes   int64  `json:"bytes"`
	Waiting int    `json:"waiting"`
}

// Measured is the use of the shares that have no pool, as their owners count it.
type Measured struct {
	State   map[string]int64 // by application
	Uploads int              // of tiered storage, running now
	Remote  int64            // bytes of remote segments in memory

	EntryCache int64 // bytes
}

// Report lists the shares that the node has.
func (b *Budget) Report(m Measured) Report {
	p := b.Plan
	shares := []Share{
		ofPool("requests", b.Requests), ofPool("responses", b.Responses), ofPool("queries", b.Queries), ofPool("tasks", b.Tasks),
		ofHolders("state", p.State, m.State), ofPool("connectors", b.Connectors), ofPool("workers", b.Workers),
		ofHolders("tiering", p.Tiering, map[string]int64{"uploads": int64(m.Uploads) * uploadBytes, "remote reads": m.Remote}),
		{Name: "backups", Limit: p.Backups, Used: b.Backups.Used(), Waiting: b.Backups.Waiting(), Holders: []Holder{}},
		{Name: "tail_cache", Limit: min(p.TailCache, tailOverhead*DefaultTailCacheBytes), Used: Unmeasured, Holders: []Holder{}},
		{Name: "entry_cache", Limit: p.EntryCache, Used: m.EntryCache, Holders: []Holder{}},
		{Name: "read_cache", Limit: p.ReadCache, Used: Unmeasured, Holders: []Holder{}},
	}
	shares = slices.DeleteFunc(shares, func(s Share) bool { return s.Limit == 0 })
	return Report{Limit: p.Limit, Overcommitted: p.Overcommitted(), Shares: shares, Short: b.Shortage() != nil}
}

func ofPool(name string, p *budget.Pool) Share {
	u := p.Usage(maxHolders)
	s := Share{Name: name, Limit: u.Limit, Used: u.Used, Waiting: u.Waiting, Waited: u.Waited, Refused: u.Refused, CutOff: u.CutOff}
	s.Holders = make([]Holder, len(u.Holders))
	for i, h := range u.Holders {
		s.Holders[i] = Holder{Name: h.Client, Bytes: h.Bytes, Waiting: h.Waiting}
	}
	return s
}

func ofHolders(name string, limit int64, held map[string]int64) Share {
	s := Share{Name: name, Limit: limit, Holders: []Holder{}}
	for holder, n := range held {
		if n > 0 {
			s.Used, s.Holders = s.Used+n, append(s.Holders, Holder{Name: holder, Bytes: n})
		}
	}
	slices.SortFunc(s.Holders, func(a, b Holder) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name)) })
	s.Holders = s.Holders[:min(len(s.Holders), maxHolders)]
	return s
}
