package link

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// protocol is the version of proto/peer/v1 that this build speaks.
const protocol = 1

// Greeting is the handshake message, the first on each lane in both directions. A Carrier treats it as opaque.
type Greeting = peerv1.Greeting

// greeting returns this node's greeting for another node.
func (h *hub) greeting(to record.MemberID, session uint64) *Greeting {
	o := &h.o
	return &Greeting{
		Protocol: protocol, Cluster: o.Cluster, Member: uint64(o.Member), To: uint64(to), Start: o.Start, Life: o.Life,
		Build: o.Versions.Build, Oldest: o.Versions.Oldest, Newest: o.Versions.Newest,
		ClockUs: o.Now().UnixMicro(), Session: session,
	}
}

// checkGreeting returns why a node with this greeting must be rejected, or nil. Both sides check, so that both can log the reason.
func (h *hub) checkGreeting(g *Greeting) error {
	o := &h.o
	refuse := func(format string, args ...any) *fault.Error {
		return fault.New(fault.InvalidRequest, "node %d of cluster %q, build %q: "+format,
			append([]any{g.Member, g.Cluster, g.Build}, args...)...)
	}
	switch {
	case g.Protocol != protocol:
		return refuse("speaks version %d of the link, node %d speaks %d", g.Protocol, o.Member, protocol).
			WithHint("run builds that are one release apart at most")
	case g.Cluster != o.Cluster:
		return refuse("node %d belongs to cluster %q", o.Member, o.Cluster).
			WithHint("check the addresses: they lead to another cluster")
	case g.Member == uint64(o.Member):
		return refuse("has the id of the node that it speaks to").
			WithHint("a data directory was copied, or the address is the node's own")
	case g.To != uint64(o.Member):
		return refuse("looks for node %d, but node %d answers", g.To, o.Member).
			WithHint("check the address of node %d", g.To)
	case g.Newest < o.Versions.Oldest || g.Oldest > o.Versions.Newest:
		return refuse("works with versions %d to %d, node %d, build %q, with %d to %d", g.Oldest, g.Newest,
			o.Member, o.Versions.Build, o.Versions.Oldest, o.Versions.Newest).
			WithHint("upgrade one release at a time")
	}
	return nil
}

// peerOf converts a greeting to a Peer. took is the longest time that it may have been in transit.
func (h *hub) peerOf(g *Greeting, took time.Duration) Peer {
	return Peer{
		Member: record.MemberID(g.Member), Start: g.Start, Life: g.Life,
		Versions: Versions{Build: g.Build, Oldest: g.Oldest, Newest: g.Newest},
		Skew:     time.UnixMicro(g.ClockUs).Add(took / 2).Sub(h.o.Now()),
	}
}

// notAdmitted is an error from the other side's Options.Admit. Carriers distinguish it from other errors.
type notAdmitted struct{ why error }

// Error implements error.
func (n notAdmitted) Error() string { return n.why.Error() }

// admits calls Options.Admit.
func (h *hub) admits(p Peer) error {
	if err := h.o.Admit(p); err != nil {
		return fmt.Errorf("node %d, start %d, is not admitted by node %d: %w", p.Member, p.Start, h.o.Member, err)
	}
	return nil
}

// errNotPeer is the error for a node that is not a peer.
func errNotPeer(g *Greeting, here record.MemberID) error {
	return fault.New(fault.UnknownMember, "node %d is no peer of node %d", g.Member, here).
		WithHint("it is admitted once the cluster's metadata lists it")
}

// errDuplicateID is the error for a node whose id is already connected from another process.
func errDuplicateID(g *Greeting, here uint64) error {
	return fault.New(fault.InvalidRequest, "node %d, start %d: its start %d is still connected", g.Member, g.Start, here).
		WithHint("if this goes on, a data directory was copied while its node runs: end the copy")
}

// errSuperseded is the error for a connection that a newer one has replaced.
func errSuperseded(g *Greeting) error {
	return fault.New(fault.InvalidRequest, "node %d, start %d: a later start or connection of it is here", g.Member, g.Start).
		WithHint("a data directory was copied if this goes on")
}

// maxNameBytes limits the names in a greeting, which are logged.
const maxNameBytes = 256

// checkNames rejects a greeting with oversized names.
func checkNames(g *Greeting) error {
	if len(g.Cluster) > maxNameBytes || len(g.Build) > maxNameBytes {
		return fmt.Errorf("a greeting has a name of more than %d bytes", maxNameBytes)
	}
	return nil
}
