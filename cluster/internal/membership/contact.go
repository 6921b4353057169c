package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/proto/fault"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// protocol is the version of peerv1.Contact that this build speaks.
const protocol = 1

// Limits on the size and the duration of requests from nodes outside the cluster.
const (
	maxAddresses = 64
	maxNameBytes = 256
	letInTimeout = 10 * time.Second
)

// Newcomer is a node that requests to join the cluster.
type Newcomer struct {
	Directory uint64 // the id of its data directory, which stays the same across retries
	Address   string // its link address, "host:port"
	Versions  link.Versions
}

// Admission is the response to a join request: the ids of the new node, or a redirect.
type Admission struct {
	Member     record.MemberID
	Metadata   record.ReplicaID // its replica of the metadata log
	Neighbours []Neighbour
	// Ask, if set, redirects the request to the node at this link address. The other fields are then unused.
	Ask string
}

// LetIn admits a new node to the cluster. The same directory always gets the same ids, since a response may get lost. It may
// block until ctx ends. An error is sent to the new node, which retries. It is called concurrently.
type LetIn func(ctx context.Context, who Newcomer) (Admission, error)

// contact serves the join protocol for a data directory.
type contact struct {
	peerv1.UnimplementedContactServer
	d        *Directory
	join     []string
	versions link.Versions
	letIn    LetIn
	settled  atomic.Bool
	sees     atomic.Pointer[[]uint64] // directory ids at the addresses of join
}

// introduction describes this node.
func (c *contact) introduction() *peerv1.Introduction {
	is := c.d.Identity()
	out := &peerv1.Introduction{
		Protocol: protocol, Build: c.versions.Build, Oldest: c.versions.Oldest, Newest: c.versions.Newest,
		Directory: c.d.ID(), Cluster: is.Cluster, Member: uint64(is.Member), Join: c.join,
	}
	if sees := c.sees.Load(); sees != nil {
		out.Sees = *sees
	}
	return out
}

// validate checks that the other node is well-formed and compatible. Both sides call it.
func (c *contact) validate(in *peerv1.Introduction) error {
	long := func(s string) bool { return len(s) > maxNameBytes }
	switch {
	case in == nil:
		return errors.New("the introduction is missing")
	case long(in.Build), long(in.Cluster), slices.ContainsFunc(in.Join, long), len(in.Join) > maxAddresses, len(in.Sees) > maxAddresses:
		return errors.New("an introduction is too long")
	case in.Protocol != protocol:
		return fault.New(fault.InvalidRequest, "build %q speaks version %d of the first contact, build %q speaks %d", in.Build,
			in.Protocol, c.versions.Build, protocol).WithHint("run builds that are one release apart at most")
	case in.Newest < c.versions.Oldest || in.Oldest > c.versions.Newest:
		return fault.New(fault.InvalidRequest, "build %q works with versions %d to %d, build %q with %d to %d", in.Build, in.Oldest,
			in.Newest, c.versions.Build, c.versions.Oldest, c.versions.Newest).WithHint("run builds that are one release apart at most")
	case in.Directory == 0:
		return errors.New("its data directory has no id")
	}
	return nil
}

// Meet implements peerv1.ContactServer.
func (c *contact) Meet(_ context.Context, in *peerv1.Introduction) (*peerv1.Introduction, error) {
	if err := c.validate(in); err != nil {
		return nil, err
	}
	return c.introduction(), nil
}

// Join implements peerv1.ContactServer.
func (c *contact) Join(ctx context.Context, in *peerv1.Application) (*peerv1.Admission, error) {
	if err := c.validate(in.Who); err != nil {
		return nil, err
	}
	is := c.d.Identity()
	switch {
	case is.Cluster == "" || is.Cluster != in.Cluster:
		return nil, fmt.Errorf("the joining node looks for cluster %q, this node belongs to %q", in.Cluster, is.Cluster)
	case len(in.Address) == 0 || len(in.Address) > maxNameBytes:
		return nil, errors.New("the joining node has sent no valid link address")
	case in.Who.Directory == c.d.ID():
		return nil, fmt.Errorf("the joining node has the data directory of node %d: it was copied", is.Member)
	case c.letIn == nil || !c.settled.Load():
		return nil, fmt.Errorf("node %d does not accept join requests yet", is.Member)
	}
	ctx, cancel := context.WithTimeout(ctx, letInTimeout)
	defer cancel()
	a, err := c.letIn(ctx, Newcomer{
		Directory: in.Who.Directory, Address: in.Address,
		Versions: link.Versions{Build: in.Who.Build, Oldest: in.Who.Oldest, Newest: in.Who.Newest},
	})
	if err != nil {
		return nil, err
	}
	if a.Ask != "" {
		return &peerv1.Admission{Ask: a.Ask}, nil
	}
	out := &peerv1.Admission{Cluster: is.Cluster, Member: uint64(a.Member), MetadataReplica: uint64(a.Metadata)}
	for _, n := range a.Neighbours {
		out.Neighbours = append(out.Neighbours, &peerv1.Admission_Neighbour{Member: uint64(n.Member), Address: n.Address})
	}
	return out, nil
}
