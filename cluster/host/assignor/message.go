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

// Bid is a host's subscription: the user data of its JoinGroup request.
type Bid struct {
	Turn    uint64 // differs in each join, because a coordinator rebalances only for changed metadata
	Offer   placement.Offer
	Address string         // where the host serves interactive queries; "": nowhere
	Table   *placement.App // the last table received under this member id; nil: none
	Floor   uint64         // the highest revision that the host has ever seen
	Pause   *bool          `json:",omitempty"` // asks the leader to pause or resume the application
}

// Share is a host's assignment, the leader's response to a Bid: a table, or an error.
type Share struct {
	Turn      uint64 // of the bid
	Table     *placement.App
	Addresses map[record.MemberID]string
	Refusal   *fault.Words
}

// A Bid or a Share is encoded as magic bytes, a version, and deflated JSON. Fields may be added within a version, because readers
// ignore unknown ones.
const (
	magic   = "MST"
	version = 1
)

// Limits for decoding.
const (
	maxJSONBytes = 16 << 20
	maxHosts     = 1000
	maxWorkers   = 1 << 16
	maxCrashes   = 1000
	maxRevision  = math.MaxInt32 - 1 // commits carry an epoch in 32 bits
)

// Encode returns the encoded bid, which the caller owns.
func (b Bid) Encode() []byte { return encode(b) }

// Encode returns the encoded share, which the caller owns.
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
	if !sound || b.Offer.Member == 0 || !validHost(b.Offer.Host) || b.Floor >= maxRevision ||
		b.Table != nil && (!validTable(b.Table) || b.Table.Revision > b.Floor) {
		return Bid{}, fault.New(fault.InvalidRequest, "an offer whose numbers or tasks are out of range")
	}
	return b, nil
}

// DecodeShare reads a share. Errors: fault.UnsupportedVersion, fault.InvalidRequest.
func DecodeShare(from []byte) (s Share, err error) {
	if err := decode(from, &s); err != nil {
		return Share{}, err
	}
	if (s.Table == nil) == (s.Refusal == nil) || s.Table != nil && !validTable(s.Table) {
		return Share{}, fault.New(fault.InvalidRequest, "an assignment whose numbers or tasks are out of range")
	}
	return s, nil
}

// deflaters is a pool, because each takes a megabyte and the leader compresses once per member.
var deflaters = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, flate.BestSpeed) // the level is valid
	return w
}}

func encode(v any) []byte {
	b := bytes.NewBuffer(append([]byte(magic), version))
	w := deflaters.Get().(*flate.Writer)
	defer deflaters.Put(w)
	w.Reset(b)
	_ = json.NewEncoder(w).Encode(v) // all these types marshal, and a buffer cannot fail
	_ = w.Close()
	return b.Bytes()
}

func decode(from []byte, into any) error {
	rest, ours := bytes.CutPrefix(from, []byte(magic))
	switch {
	case !ours || len(rest) == 0:
		return fault.New(fault.InvalidRequest, "%d bytes that no host of tasks has written", len(from))
	case rest[0] != version:
		return fault.New(fault.UnsupportedVersion, "version %d of the protocol between hosts, where %d is known", rest[0], version).
			WithHint("stop all copies before you start those of this build")
	}
	text, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(rest[1:])), maxJSONBytes))
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		return fault.New(fault.InvalidRequest, "the message of a host cannot be read: %w", err)
	}
	return nil
}

func within(n, most int) bool { return n >= 0 && n <= most }

// tasksOf lists the tasks of sub-topologies. It returns false if there are too many.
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

func validHost(h placement.Host) bool { return h.Run != 0 && within(h.Workers, maxWorkers) }

func validTable(a *placement.App) bool {
	names, sound := tasksOf(a.Subs)
	for m, h := range a.Hosts {
		sound = sound && m != 0 && validHost(h)
	}
	for name, t := range a.Tasks {
		sound = sound && names[name] && within(t.Crashes, maxCrashes) && t.Epoch > 0 && t.Epoch <= a.Revision
	}
	return sound && len(a.Hosts) <= maxHosts && a.Revision <= maxRevision
}

// Instance returns a host's group.instance.id, for static membership (KIP-345).
func Instance(m record.MemberID) string { return fmt.Sprint("millstream-", uint64(m)) }
