package assignor

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Bid is what a host joins the group with.
type Bid struct {
	Turn    uint64 // differs from one join to the next: a coordinator rebalances only for what is new
	Offer   placement.Offer
	Address string         // where it answers queries; "": nowhere
	Table   *placement.App // the last one that it got as this member of the group; nil: none
	Floor   uint64         // the highest revision that it has ever seen
}

// Share is what the leader answers a Bid with: a table, or a refusal.
type Share struct {
	Turn      uint64 // of the bid
	Table     *placement.App
	Addresses map[record.MemberID]string
	Refusal   *fault.Words
}

// The bytes of a Bid and of a Share are magic, a version, and their JSON, deflated. Fields may be added within a version:
// readers pass over those that they do not know.
const (
	magic   = "MST"
	version = 1
)

// Limits of what is read.
const (
	maxJSONBytes = 16 << 20
	maxHosts     = 1000
	maxWorkers   = 1 << 16
	maxCrashes   = 1000
	maxRevision  = math.MaxInt32 - 1 // commits carry an epoch in 32 bits
)

// Encode returns the bytes of a bid, which are the caller's.
func (b Bid) Encode() []byte { return encode(b) }

// Encode returns the bytes of a share, which are the caller's.
func (s Share) Encode() []byte { return encode(s) }

// DecodeBid reads a bid. Errors: fault.UnsupportedVersion, fault.InvalidRequest.
func DecodeBid(from []byte) (b Bid, err error) {
	if err := decode(from, &b); err != nil {
		return Bid{}, err
	}
	_, sound := tasksOf(b.Offer.Subs)
	for _, l := range b.Offer.Lives {
		sound = sound && within(l.Crashes, maxCrashes)
	}
	if !sound || b.Offer.Member == 0 || !soundHost(b.Offer.Host) || b.Floor >= maxRevision ||
		b.Table != nil && (!soundTable(b.Table) || b.Table.Revision > b.Floor) {
		return Bid{}, fault.New(fault.InvalidRequest, "an offer whose numbers or tasks are out of range")
	}
	return b, nil
}

// DecodeShare reads a share. Errors: fault.UnsupportedVersion, fault.InvalidRequest.
func DecodeShare(from []byte) (s Share, err error) {
	if err := decode(from, &s); err != nil {
		return Share{}, err
	}
	if (s.Table == nil) == (s.Refusal == nil) || s.Table != nil && !soundTable(s.Table) {
		return Share{}, fault.New(fault.InvalidRequest, "an assignment whose numbers or tasks are out of range")
	}
	return s, nil
}

// deflaters take a megabyte each, and a leader needs one for every member.
var deflaters = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, flate.BestSpeed) // the level is valid
	return w
}}

func encode(v any) []byte {
	b := bytes.NewBuffer(append([]byte(magic), version))
	w := deflaters.Get().(*flate.Writer)
	defer deflaters.Put(w)
	w.Reset(b)
	_ = json.NewEncoder(w).Encode(v) // all types have a JSON, and a buffer takes everything
	_ = w.Close()
	return b.Bytes()
}

func decode(from []byte, into any) error {
	rest, ours := bytes.CutPrefix(from, []byte(magic))
	switch {
	case !ours || len(rest) == 0:
		return fault.New(fault.InvalidRequest, "%d bytes that no host of tasks has written", len(from))
	case rest[0] != version:
		return fault.New(fault.UnsupportedVersion, "version %d of what hosts say to each other, where %d is known", rest[0], version).
			WithHint("stop all copies before you start those of this build")
	}
	text, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(rest[1:])), maxJSONBytes))
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		return fault.New(fault.InvalidRequest, "what a host has said cannot be read: %w", err)
	}
	return nil
}

func within(n, most int) bool { return n >= 0 && n <= most }

// tasksOf names the tasks of sub-topologies; false: there are too many.
func tasksOf(subs []placement.Sub) (map[string]bool, bool) {
	names := map[string]bool{}
	for n, s := range subs {
		if !within(s.Tasks, placement.MaxPartitions-len(names)) {
			return nil, false
		}
		for p := range record.Partition(s.Tasks) {
			names[placement.TaskName(n, p)] = true
		}
	}
	return names, true
}

func soundHost(h placement.Host) bool { return h.Run != 0 && within(h.Workers, maxWorkers) }

func soundTable(a *placement.App) bool {
	names, sound := tasksOf(a.Subs)
	for m, h := range a.Hosts {
		sound = sound && m != 0 && soundHost(h)
	}
	for name, t := range a.Tasks {
		sound = sound && names[name] && within(t.Crashes, maxCrashes) && t.Epoch > 0 && t.Epoch <= a.Revision
	}
	return sound && len(a.Hosts) <= maxHosts && a.Revision <= maxRevision
}

// Instance is the name of a host as a static member of groups.
func Instance(m record.MemberID) string { return fmt.Sprint("millstream-", uint64(m)) }
