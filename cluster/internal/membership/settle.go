package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/cluster/internal/membership/founding"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// The defaults of Options.
const (
	DefaultPause   = 500 * time.Millisecond
	DefaultTimeout = 3 * time.Second
)

// maxRedirects is how many redirects a joining node follows before it starts over.
const maxRedirects = 5

// Options configure how a directory enters a cluster. Directory is required; with Join, so are Listener and Address.
type Options struct {
	Directory *Directory
	// Join lists link addresses, "host:port": all nodes that found the cluster together, or some nodes of an existing cluster.
	// Only a new directory uses it. If it is empty, the node founds a single-node cluster.
	Join []string
	// Address is the advertised link address of this node.
	Address string
	// Listener is the listener that the link will use later; it stays open. Secret, Secrets and Versions are as in link.Options.
	Listener net.Listener
	Secret   []byte
	Secrets  *link.Secrets
	Versions link.Versions
	// LetIn admits other nodes once Settle has returned. Nil admits none.
	LetIn LetIn
	// Progress receives a sentence on what the node is waiting for, each time that changes. It must not block. May be nil.
	Progress func(string)
	Logger   *slog.Logger // nil discards the log
	// Pause is the delay between two rounds of requests to the join addresses, and Timeout how long a round waits for responses.
	Pause, Timeout time.Duration
}

// Standing is the result of Settle: a directory's membership in its cluster.
type Standing struct {
	Identity
	Neighbours []Neighbour // the other nodes, as far as they are known before any metadata is read
	// Contact serves joining nodes from now on; pass it as link.Options.Contact.
	Contact peerv1.ContactServer
	// Met is the most nodes that were up at one time, among Options.Join and this node; 0 if no node was contacted.
	Met int
}

// Settle returns a directory's membership in its cluster. It returns at once for a directory that belongs to a cluster, and for
// one without join addresses, which founds a cluster. A new directory with join addresses waits indefinitely, until it can found
// a cluster together with the other nodes or a cluster admits it. Errors: ctx has ended, with the reason for the wait; the
// Options are invalid; the member file cannot be written.
func Settle(ctx context.Context, o Options) (Standing, error) {
	join, err := listOf(o.Join)
	if err != nil {
		return Standing{}, err
	}
	c := &contact{d: o.Directory, join: join, versions: o.Versions, letIn: o.LetIn}
	met := 0
	if o.Directory.Identity().Cluster == "" {
		if len(join) == 0 {
			err = o.Directory.Found()
		} else {
			n := &joiner{o: o, c: c}
			err = n.run(ctx)
			met = n.met
		}
	}
	if err != nil {
		return Standing{}, err
	}
	c.settled.Store(true)
	return Standing{o.Directory.Identity(), o.Directory.Neighbours(), c, met}, nil
}

// WouldFound waits as Settle does, and reports whether the node of a data directory would then found a cluster. It writes nothing,
// and opens the Directory of the Options itself. A restore that takes the place of the founding thus has the invariant of package
// founding: it never makes a second cluster. An interrupted restore has passed this check, and gets true again.
// Error: fault.DuplicateResource for the directory of a node.
func WouldFound(ctx context.Context, path string, o Options) (bool, error) {
	if checkNotRestoring(path) != nil {
		return true, nil
	}
	if _, err := CheckRestorable(path); fault.CodeOf(err) == fault.InvalidRequest {
		return false, fault.New(fault.DuplicateResource, "%s holds the data of a node", path)
	}
	join, err := listOf(o.Join)
	if err != nil {
		return false, err
	}
	if o.Directory, err = Open(path); err != nil || len(join) == 0 {
		return err == nil, err
	}
	n := &joiner{o: o, c: &contact{d: o.Directory, join: join, versions: o.Versions}, dryRun: true}
	err = n.run(ctx)
	return err == nil && n.decided == founding.Found, err
}

// listOf normalizes a join list, so that nodes can compare their lists.
func listOf(join []string) ([]string, error) {
	for _, a := range join {
		if _, _, err := net.SplitHostPort(a); err != nil || len(a) > maxNameBytes {
			return nil, fmt.Errorf("join %q: it is not host:port", a)
		}
	}
	if len(join) > maxAddresses {
		return nil, fmt.Errorf("join %d addresses: name %d at most", len(join), maxAddresses)
	}
	join = slices.Clone(join)
	slices.Sort(join)
	return slices.Compact(join), nil
}

// joiner is a new node that looks for its cluster.
type joiner struct {
	o      Options
	c      *contact
	server *link.Bootstrap
	met    int // see Standing

	dryRun  bool // stop at the decision to found or to join
	decided founding.Action

	reason, before, logged string
}

// run serves the join protocol while it settles.
func (n *joiner) run(ctx context.Context) (err error) {
	o := &n.o
	if o.Listener == nil || o.Address == "" {
		return errors.New("join a cluster: the node has no link that others could reach")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Pause <= 0 {
		o.Pause = DefaultPause
	}
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
	if !n.dryRun {
		if err := o.Directory.keep(); err != nil { // a directory that forgets its id would be admitted twice
			return err
		}
	}
	n.server, err = link.OpenBootstrap(link.BootstrapOptions{
		Listener: o.Listener, Secret: o.Secret, Secrets: o.Secrets, Contact: n.c, Logger: o.Logger,
	})
	if err != nil {
		return err
	}
	n.reportWait("asking " + strings.Join(n.c.join, ",") + " for a cluster")
	return errors.Join(n.settle(ctx), n.server.Close())
}

// settle loops until the directory belongs to a cluster.
func (n *joiner) settle(ctx context.Context) error {
	for {
		answers := n.meet(ctx)
		d := founding.Decide(n.o.Directory.ID(), answers)
		sees := founding.Sees(answers)
		n.c.sees.Store(&sees)
		n.met = max(n.met, countMet(n.o.Directory.ID(), sees))
		if ctx.Err() == nil {
			if n.decided = d.Do; n.dryRun && d.Do != founding.Wait {
				return nil
			}
			switch d.Do {
			case founding.Found:
				if err := n.o.Directory.Found(); err != nil {
					return err
				}
				n.o.Logger.Info("cluster founded", "cluster", n.o.Directory.Identity().Cluster, "members", n.c.join)
				return nil
			case founding.Join:
				id, others, err := n.ask(ctx, d)
				if err == nil {
					if err = n.o.Directory.Join(id, others); err == nil {
						n.o.Logger.Info("cluster joined", "cluster", id.Cluster, "node", uint64(id.Member))
					}
					return err
				}
				d.Why = fmt.Sprintf("waiting to be admitted to cluster %s: %v", d.Cluster, err)
			}
			n.reportWait(d.Why)
		}
		if backoff.Sleep(ctx, n.o.Pause) != nil {
			return fmt.Errorf("join a cluster: %w while %s", context.Cause(ctx), n.reason)
		}
	}
}

// countMet counts this node and the nodes that have responded. Two addresses may lead to one node.
func countMet(self uint64, sees []uint64) int {
	met := slices.Compact(slices.Sorted(slices.Values(append([]uint64{self}, sees...))))
	return len(slices.DeleteFunc(met, func(directory uint64) bool { return directory == 0 }))
}

// reportWait reports what the node is waiting for. It logs a reason only if it lasts for two rounds.
func (n *joiner) reportWait(why string) {
	if why != n.reason && n.o.Progress != nil {
		n.o.Progress(why)
	}
	n.before, n.reason = n.reason, why
	if n.reason == n.before && n.reason != n.logged {
		n.logged = why
		n.o.Logger.Warn("node belongs to no cluster yet", "err", why)
	}
}

// meet requests an introduction from all join addresses, including this node's own.
func (n *joiner) meet(ctx context.Context) []founding.Answer {
	answers := make([]founding.Answer, len(n.c.join))
	ctx, cancel := context.WithTimeout(ctx, n.o.Timeout)
	defer cancel()
	var asking sync.WaitGroup
	for i, address := range n.c.join {
		asking.Go(func() { answers[i] = n.meetOne(ctx, address) })
	}
	asking.Wait()
	return answers
}

func (n *joiner) meetOne(ctx context.Context, address string) founding.Answer {
	var theirs *peerv1.Introduction
	err := n.server.Ask(ctx, address, func(ctx context.Context, to peerv1.ContactClient) (err error) {
		theirs, err = to.Meet(ctx, n.c.introduction())
		return err
	})
	if err == nil {
		if err = n.c.validate(theirs); err != nil {
			err = fmt.Errorf("does not fit: %w", err)
		}
	}
	if errors.Is(err, link.ErrSilent) {
		n.o.Logger.Debug("address to join does not respond", "address", address, "err", err)
		err = link.ErrSilent
	}
	if err != nil {
		return founding.Answer{Address: address, Trouble: err.Error()}
	}
	return founding.Answer{
		Address: address, Directory: theirs.Directory, Cluster: theirs.Cluster, Join: theirs.Join, Sees: theirs.Sees,
	}
}

// ask sends a join request to the known nodes of the cluster, and follows their redirects.
func (n *joiner) ask(ctx context.Context, d founding.Decision) (Identity, []Neighbour, error) {
	var why error
	at := d.At
	for sent := 0; len(at) > 0; at = at[1:] {
		a, err := n.apply(ctx, at[0], d.Cluster)
		switch {
		case err != nil:
			why = fmt.Errorf("%s %w", at[0], err)
		case a.Ask == "":
			id := Identity{a.Cluster, record.MemberID(a.Member), record.ReplicaID(a.MetadataReplica)}
			var others []Neighbour
			for _, o := range a.Neighbours {
				others = append(others, Neighbour{record.MemberID(o.GetMember()), o.GetAddress()})
			}
			return id, others, nil
		case sent < maxRedirects:
			sent++
			why = fmt.Errorf("%s names %s to ask", at[0], a.Ask)
			at = slices.Insert(slices.Clone(at), 1, a.Ask)
		}
	}
	return Identity{}, nil, why
}

func (n *joiner) apply(ctx context.Context, address, cluster string) (a *peerv1.Admission, err error) {
	ctx, cancel := context.WithTimeout(ctx, letInTimeout+n.o.Timeout)
	defer cancel()
	err = n.server.Ask(ctx, address, func(ctx context.Context, to peerv1.ContactClient) (err error) {
		a, err = to.Join(ctx, &peerv1.Application{Who: n.c.introduction(), Cluster: cluster, Address: n.o.Address})
		return err
	})
	if err == nil && a.Ask == "" && (a.Cluster != cluster || a.Member == 0 || a.MetadataReplica == 0) {
		err = fmt.Errorf("responds with node %d of cluster %q, replica %d", a.Member, a.Cluster, a.MetadataReplica)
	}
	return a, err
}
