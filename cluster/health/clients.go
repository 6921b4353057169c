package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// clients reports the nodes whose own probes fail. What fails on one node is one line, with the remedy of the first: listeners may wait
// for the same memory.
func (j *checker) clients() {
	for id, r := range j.reports() {
		if len(r.Unserved) == 0 {
			continue
		}
		c := j.say(Bad, "clients", r.Unserved[0].Remedy, "node %d does not serve its clients: %s", id, r.Unserved[0].Cause)
		for _, more := range r.Unserved[1:] {
			c.fold(Bad, "%s", more.Cause)
		}
	}
}

// certificates reports each certificate that is not valid now in one line, however many nodes have it. Those nodes stay ready, and keep
// no other from stopping: they still serve open connections, plaintext listeners, and clients that do not verify.
func (j *checker) certificates() {
	const remedy = "replace the certificate and its key with a pair that is valid now; a node reloads its files within 10 seconds"
	affected := map[string][]record.MemberID{}
	for id, r := range j.reports() {
		for _, why := range r.InvalidCertificates {
			affected[why] = append(affected[why], id)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(affected)) {
		j.say(Bad, "certificates", remedy, "clients that verify TLS cannot connect to %s: %s", nodes(affected[why]), why)
	}
}

// clientsAtRisk says why the clients of the node at an index of Members would not be served elsewhere, or "". A node that serves none
// itself may be stopped, or no node could be restarted when all are affected.
func (j *checker) clientsAtRisk(at int) string {
	var unserving []record.MemberID
	for id, r := range j.reports() {
		if len(r.Unserved) > 0 {
			unserving = append(unserving, id)
		}
	}
	is := j.States[at]
	if len(unserving) == 0 || is.Leads == 0 || is.Report != nil && len(is.Report.Unserved) > 0 {
		return ""
	}
	return fmt.Sprintf("its leaders may move to %s, where clients are not served", nodes(unserving))
}
