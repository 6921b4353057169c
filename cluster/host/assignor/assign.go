package assignor

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Entry is one group member as the leader receives it in the JoinGroup response.
type Entry struct {
	ID  string // the member id from the coordinator
	Bid []byte
}

// Assigned is the leader's assignment for an Entry.
type Assigned struct {
	ID    string
	Host  record.MemberID // 0: its subscription could not be decoded
	Share Share
}

// maxPlans limits the planning steps in one generation. A move takes two before it needs a host to act.
const maxPlans = 8

// Assign runs on the group leader. It computes the task table of a generation, for all members whose topology is compatible with
// the running one. Task attempts that start in it use its revision as their epoch. The revision is the generation, unless a host
// has seen a higher one: generations restart when a group is deleted.
func Assign(app string, generation int32, entries []Entry) []Assigned {
	all, bids := read(app, entries)
	was, revision := &placement.App{}, uint64(max(generation, 1))
	for _, b := range bids {
		if revision = max(revision, b.Floor+1); b.Table != nil && b.Table.Revision > was.Revision {
			was = b.Table
		}
	}
	readmit(was, bids)
	was, lost := present(was, bids)
	offers, refused := admit(app, was, bids)
	is := plan(app, was, placement.Heard{Offers: offers, Lost: lost}, revision)
	is.Paused = requestedPause(bids, was.Revision, is.Paused)
	addresses := map[record.MemberID]string{}
	for m := range is.Hosts {
		if at := bids[m].Address; at != "" {
			addresses[m] = at
		}
	}
	for i := range all {
		switch a := &all[i]; {
		case a.Share.Refusal != nil:
		case refused[a.Host] != nil:
			a.Share.Refusal = new(fault.WordsOf(refused[a.Host]))
		default:
			a.Share.Table, a.Share.Addresses = is, addresses
		}
	}
	return all
}

// requestedPause returns the pause that a host asks for, or else the current one. A request counts only if it was made under the newest
// table, because the leader may be shown the previous subscription of a member whose join is late.
func requestedPause(bids map[record.MemberID]Bid, revision uint64, current bool) bool {
	for _, b := range bids {
		if b.Pause != nil && *b.Pause != current && b.Table != nil && b.Table.Revision == revision {
			return *b.Pause
		}
	}
	return current
}

// read decodes the subscriptions, and rejects the unusable ones.
func read(app string, entries []Entry) ([]Assigned, map[record.MemberID]Bid) {
	all, bids := make([]Assigned, len(entries)), map[record.MemberID]Bid{}
	for i, e := range entries {
		b, err := DecodeBid(e.Bid)
		m := b.Offer.Member
		all[i] = Assigned{ID: e.ID, Host: m, Share: Share{Turn: b.Turn}}
		switch _, twice := bids[m]; {
		case err != nil:
			err = fault.New(fault.InvalidRequest, "the leader of group %q cannot read this copy's offer: %w", app, err)
		case twice:
			err = sameDir(app)
		case len(bids) == maxHosts:
			err = fault.New(fault.PolicyViolation, "application %q has %d copies already", app, maxHosts)
		default:
			bids[m] = b
			continue
		}
		all[i].Share.Refusal = new(fault.WordsOf(err))
	}
	return all, bids
}

func sameDir(app string) error {
	return fault.New(fault.PolicyViolation, "another copy of application %q has the id of this one", app).
		WithHint("give each copy a Dir of its own; in one that was copied, delete the file \"id\"")
}

// readmit immediately counts a restarted instance as a host that has the state of its former tasks. Otherwise those tasks
// would be restored elsewhere while it is still checking its topics and its disk.
func readmit(a *placement.App, bids map[record.MemberID]Bid) {
	for m := range a.Hosts {
		b := bids[m]
		if !b.Offer.Preparing {
			continue
		}
		b.Offer.Preparing, b.Offer.Rows = false, map[string]placement.Rows{}
		for name, t := range a.Tasks {
			if t.Member == m {
				b.Offer.Rows[name] = placement.OldRows
			}
		}
		bids[m] = b
	}
}

// present reduces a table to the hosts that are still members, and returns why the others are gone. A host that joins without a
// table has ended all task attempts that it knew of, whatever the other hosts believe. Attempts newer than its subscription
// continue: Kafka keeps a static member (KIP-345) whose join is late, and shows the leader its previous subscription.
func present(a *placement.App, bids map[record.MemberID]Bid) (*placement.App, map[record.MemberID]placement.Reason) {
	is, lost := *a, map[record.MemberID]placement.Reason{}
	is.Hosts = map[record.MemberID]placement.Host{}
	ended := map[record.MemberID]bool{}
	for _, t := range a.Tasks {
		if b := bids[t.Member]; b.Table == nil && t.Epoch <= b.Floor {
			ended[t.Member] = true
		}
	}
	for m, h := range a.Hosts {
		switch b, there := bids[m]; {
		case !there:
			lost[m] = placement.HostOut
		case !ended[m] && b.Offer.Host.Run == h.Run:
			is.Hosts[m] = h
		}
	}
	return &is, lost
}

// admit processes the hosts' offers as the controller does, the longest-standing host first.
func admit(app string, was *placement.App, bids map[record.MemberID]Bid) (
	offers map[record.MemberID]placement.Offer, refused map[record.MemberID]error,
) {
	rank := func(m record.MemberID) int {
		switch _, runs := was.Hosts[m]; {
		case runs:
			return 0
		case bids[m].Table != nil:
			return 1
		}
		return 2
	}
	offers, refused = map[record.MemberID]placement.Offer{}, map[record.MemberID]error{}
	hosting, t := placement.NewHosting(time.Time{}, app), tableOf(app, was, nil)
	for _, m := range slices.SortedFunc(maps.Keys(bids), func(a, b record.MemberID) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b))
	}) {
		if _, refused[m] = hosting.Hear(time.Time{}, t, bids[m].Offer); refused[m] == nil {
			offers[m] = bids[m].Offer
		} else {
			delete(was.Hosts, m)
		}
	}
	return offers, refused
}

// plan repeats planning until a step needs a host to act, because each separate step would cost a rebalance.
func plan(app string, was *placement.App, confirmedAt placement.Heard, revision uint64) (is *placement.App) {
	for range maxPlans {
		is = placement.PlanTasks(tableOf(app, was, confirmedAt.Offers), app, confirmedAt)
		is.Revision = revision
		for name, t := range is.Tasks {
			t.Epoch = cmp.Or(t.Epoch, revision)
			is.Tasks[name] = t
		}
		if reflect.DeepEqual(is, was) {
			break
		}
		was = is
	}
	return is
}

// tableOf builds the cluster metadata for the planner, with the hosts as its only nodes.
func tableOf(app string, a *placement.App, offers map[record.MemberID]placement.Offer) *placement.Table {
	t := &placement.Table{Apps: map[string]*placement.App{app: a}, Members: map[record.MemberID]*placement.Member{}}
	for m, o := range offers {
		if !o.Preparing {
			t.Members[m] = &placement.Member{ID: m}
		}
	}
	return t
}
