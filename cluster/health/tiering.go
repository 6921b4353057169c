package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

const storeRemedy = "check the object store, --object-store-url, and the nodes' credentials and route; " +
	"records stay on the nodes until they are uploaded"

// Store judges the object store by the report of one node. found is false while that node has no problem with it.
func Store(r *placement.Report) (_ Check, found bool) {
	if says := otherCopy(r); says != "" {
		return Check{Name: "object store", Level: Warning, Says: says, Remedy: placement.TakeOverRemedy}, true
	}
	why := storeProblem(r)
	return Check{Name: "object store", Level: Warning, Says: "tiered storage fails: " + why, Remedy: storeRemedy}, why != ""
}

// storeProblem is why a node cannot use the object store, or "".
func storeProblem(r *placement.Report) string {
	if r.Tiering.InLog || r.Tiering.Conflict != "" {
		return r.RemoteRead
	}
	return cmp.Or(r.Tiering.Problem, r.RemoteRead)
}

// objectStore reports an outage of the store in one line, long before a disk is full. It is a warning while only uploads wait. Once a
// read fails, records are unavailable; Kafka clients get no message with their error, so this is where to find it.
func (j *checker) objectStore() {
	var failing, reading []record.MemberID
	var waiting int
	var lagBytes int64
	why, conflict := "", j.ownership()
	for id, r := range j.reports() {
		problem := storeProblem(r)
		if problem == "" || conflict && r.RemoteRead == "" {
			continue
		}
		// The others wait for a node that has never reached the store, and only that node knows why.
		if neverReached := r.Tiering.Probe == ""; why == "" || neverReached {
			why = problem
		}
		failing, waiting, lagBytes = append(failing, id), waiting+r.Tiering.Waiting, lagBytes+r.Tiering.LagBytes
		if r.RemoteRead != "" {
			reading = append(reading, id)
		}
	}
	if len(failing) == 0 && j.StoreProblem != "" {
		failing, why = []record.MemberID{j.Self}, j.StoreProblem
	}
	if len(failing) == 0 {
		return
	}
	j.store = j.say(Warning, "tiered storage", storeRemedy, "the object store fails on %s: %s", nodes(failing), why)
	if waiting > 0 {
		j.store.fold(Warning, "uploads or deletions wait for %s (%.1fMiB not uploaded)", count(waiting, "partition"), float64(lagBytes)/(1<<20))
	}
	if len(reading) > 0 {
		j.store.fold(Bad, "remote reads fail on %s", nodes(reading))
	}
}

// tieredLogs reports uploads that wait for a partition's log, and objects that are missing or damaged.
func (j *checker) tieredLogs() {
	j.unreadableObjects()
	j.sparedObjects()
	var damaged []string
	for id, r := range j.reports() {
		if c := cmp.Or(j.causeOf(id), j.outage()); r.Tiering.InLog && c != nil {
			c.fold(Warning, "uploads wait on node %d", id)
		} else if r.Tiering.InLog {
			j.say(Warning, "tiered storage", "look at its log", "uploads or deletions wait on node %d: %s", id, r.Tiering.Problem)
		}
		for _, damage := range remoteDamage(r) {
			if !slices.Contains(damaged, damage) { // each node that has read the object reports it
				damaged = append(damaged, damage)
				j.say(Bad, "remote damage", "put an intact copy in its place, or give up the records up to there: millstream topic trim",
					"node %d: %s", id, damage)
			}
		}
	}
}

// streamsAtRisk says which streams would stall without the node at an index of Members, or "". The next leader of a stream indexes the
// whole partition before it delivers, and needs the store for the records that have left the nodes.
func (j *checker) streamsAtRisk(at int) string {
	own := j.States[at].Report
	if own == nil || own.Tiering.Streams == 0 || !j.responds(at) {
		return ""
	}
	why := j.StoreProblem
	for id, r := range j.reports() {
		if id != j.Members[at].ID {
			why = cmp.Or(why, storeProblem(r))
		}
	}
	if why == "" {
		return ""
	}
	return fmt.Sprintf("the streams and queues of %s would stall, because the next leader needs the object store to index them: %s",
		count(own.Tiering.Streams, "tiered partition"), why)
}
